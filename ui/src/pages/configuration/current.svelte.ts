/** The configuration as read last, and its properties. */
import { get, type Schema } from "../../lib/api";
import { session } from "../../lib/session.svelte";
import { texts } from "../../lib/texts";

export type Property = Schema["Property"];
export type Changed = Schema["Changed"];
export type Values = Readonly<Record<string, string>>;

class Current {
  index = $state.raw<Schema["MultipathIndex"] | null>(null);
  overrides = $state.raw<Schema["Overrides"] | null>(null);
  properties = $state.raw<Property[]>([]);
  /** The error of the last read. */
  why = $state("");
  #asked = 0;
  /** The digest that nodes must apply; null if nothing is configured. */
  wanted = $derived(this.index && !this.#empty() ? this.index["combined-digest"] : null);
  /** Whether the cluster has no configuration. One with errors is still one. */
  isUnmanaged = $derived(this.index !== null && this.wanted === null && !this.index.problems.length && !this.index.skipped.length);

  /** Read the configuration. After an error the old data stays. */
  async read(): Promise<void> {
    const mine = ++this.#asked;
    try {
      const [index, overrides] = await Promise.all([get("/cluster/multipath"), get("/cluster/multipath/overrides")]);
      if (!this.properties.length) this.properties = await get("/cluster/multipath/properties");
      // only the latest read counts
      if (mine === this.#asked) [this.index, this.overrides, this.why] = [index, overrides, ""];
    } catch (error) {
      this.why = error instanceof Error ? error.message : String(error);
    }
  }

  /** Return why the user cannot change the cluster's files; undefined if they can. */
  lack(): string | undefined {
    return session.may("admin") ? undefined : texts.configuration.save.onlyAdmin;
  }

  /** Return the properties of an allowed LUN, or null. */
  lun(wwid: string): Values | null {
    return this.index && Object.hasOwn(this.index.wwids, wwid) ? (this.index.wwids[wwid] ?? null) : null;
  }

  #empty(): boolean {
    const { defaults, wwids } = this.index ?? { defaults: {}, wwids: {} };
    return !Object.keys(defaults).length && !Object.keys(wwids).length && !this.overrides?.content.trim();
  }
}

export const current = new Current();
