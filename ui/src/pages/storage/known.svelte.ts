/** The storages, their space on the node in the address, and the volumes of the chosen one. */
import { tick } from "svelte";
import { get, type ApiError, type Schema } from "../../lib/api";
import { Question } from "../../lib/question.svelte";
import { route } from "../../lib/route.svelte";
import { session } from "../../lib/session.svelte";
import { status } from "../../lib/status.svelte";

/** A storage with its properties from storage.cfg. */
export type Storage = Readonly<Record<string, string>>;
export type Volume = Schema["UsedVolume"];
export type Room = Schema["StorageStatus"];

/** The types whose volumes this page can show. */
export const isKnown = (storage: Storage) => storage["type"] === "multipath" || storage["type"] === "lvm";
export const nodesOf = (storage: Storage) => storage["nodes"]?.split(",") ?? null;
export const isOn = (storage: Storage, node: string) =>
  isKnown(storage) && storage["disable"] !== "1" && (nodesOf(storage)?.includes(node) ?? true);

/** LVM can be slow, and the request involves other nodes. */
export const SLOW_SECONDS = 120;
/** Each step of a change has a deadline for each node, and zeros take long to write. */
export const WORK_SECONDS = 3600;

class Known {
  readonly list = new Question<Storage[]>(() => get("/storage"), { state: () => [status.warnings] });
  storages = $derived(this.list.found);
  node = $derived(route.query.get("node") ?? session.who?.node ?? "");
  chosen = $derived(route.parts[1] ?? this.storages?.[0]?.["storage"]);
  storage = $derived(this.storages?.find((each) => each["storage"] === this.chosen));
  /** A text that changes when the node loses or regains a LUN. Single paths do not concern LVM. */
  #reached = $derived([...status.rows.values()].map(({ cells }) => ["optimal", "degraded"].includes(cells[this.node]?.state ?? "")).join());
  /** The space of each storage, or the error. */
  readonly rooms = new Question(
    async (node: string, signal) => {
      const names = (this.storages ?? []).filter((each) => isOn(each, node)).map((each) => each["storage"] ?? "");
      try {
        const found = await get("/nodes/{node}/storage", { path: { node }, seconds: SLOW_SECONDS, signal });
        return new Map<string, Room | string>(found.map((each) => [each.storage, each]));
      } catch (error) {
        signal.throwIfAborted();
        return new Map<string, Room | string>(names.map((name) => [name, messageOf(error)]));
      }
    },
    { query: () => this.storages && this.node, state: () => [this.storages, this.#reached] },
  );
  readonly volumes = new Question(
    (path, signal) => get("/nodes/{node}/storage/{storage}/content", { path, seconds: SLOW_SECONDS, signal }),
    {
      query: () => (this.storage?.["type"] === "lvm" && isOn(this.storage, this.node) ? { node: this.node, storage: this.chosen! } : null),
      state: () => [this.#reached],
    },
  );

  /** Return the LUN in a storage's base and its multipath storage; null if the base names no LUN. */
  lunOf(storage: Storage): { wwid: string; source: Storage } | null {
    const [, below, wwid] = /^([^:]+):(.+)$/.exec(storage["base"] ?? "") ?? [];
    const source = this.storages?.find((each) => each["storage"] === below);
    return wwid && source?.["type"] === "multipath" ? { wwid, source } : null;
  }

  read = async (): Promise<void> => {
    await this.list.ask();
    await tick();
    await Promise.all([this.rooms.ask(), this.volumes.ask()]);
  };
}

/** Return why nodes did not respond, if that stopped a change. */
export const silentOf = (error: ApiError | null): Record<string, string> => (error?.code === "silent-nodes" ? error.errors : {});

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Return a name that is safe in a shell command, else the placeholder. */
export function plain(name: string, word: string): string {
  return /^[A-Za-z0-9_][A-Za-z0-9._:+-]*$/.test(name) ? name : word;
}

export const known = new Known();
