/** The fabric as the page draws it: parts, who is connected through them, and rows for what fares alike. */
import type { Schema } from "../../lib/api";
import { IO_ERRORS, status, withIoErrors, type Cause, type Column, type Row } from "../../lib/status.svelte";
import { portName } from "../../lib/names";
import { texts } from "../../lib/texts";
import { natural } from "../../lib/typed";

export type Fabric = Schema["FabricDocument"];
export type PartState = Fabric["connections"][number]["state"];
type Kind = "node" | "host-port" | "adapter" | "fabric" | "switch" | "array-port" | "controller" | "array";

/** A part with the ids of those that it belongs to. */
export interface Part {
  id: string;
  kind: Kind;
  name: string;
  state: PartState;
  node?: string;
  adapter?: string | null;
  fabric?: string;
  switch?: string | null;
  controller?: string | null;
  array?: string;
  link?: string | null;
  place?: string;
  /** The WWPN or address of a port, whatever its name. */
  address?: string;
  /** What texts call an initiator port. */
  title?: string | null;
  joined?: string[];
  "known-as"?: string[];
}

/** Ports with one fate on one switch. `anchor`: the switch or fabric that their line leads to. */
export interface PortRow {
  ids: string[];
  name: string;
  look: Look;
  anchor: string;
}

/** Nodes that fare alike. */
export interface NodeBox {
  nodes: string[];
  health: Health;
  ports: PortRow[];
}

/** How a part is drawn. `behind`: it is down only because another part is. */
export type Look = PartState | "behind" | "cause";

/** Return the part that a cause names. A part that comes and goes can be down at the same time, which is another cause. */
export const partOf = (cause: Pick<Cause, "id">): string => cause.id.replace(/^(unsteady|slow|stalled):/, "").replace(/^login:/, "node:");

export interface Health {
  state: PartState;
  text: string;
  /** No LUN has a usable path. */
  isCutOff?: boolean;
}

/** With more nodes than this, those that fare alike share a box. */
const FOLD = 8;
/** With more array ports than this, those of a controller that fare alike share a row. */
const FOLD_PORTS = 16;

export class Model {
  readonly parts: ReadonlyMap<string, Part>;
  readonly nodes: string[];
  /** The parts that are down as planned. */
  readonly planned: ReadonlySet<string>;
  readonly #causes: ReadonlySet<string>;
  /** The arrays that refuse requests, whatever the state of their ports. */
  readonly #refusing: ReadonlySet<string>;
  readonly #through: ReadonlySet<string>[];
  readonly #health: ReadonlyMap<string, Health>;

  constructor(
    readonly fabric: Fabric,
    causes: readonly Cause[],
    rows: Iterable<Row>,
    columns: ReadonlyMap<string, Column>,
    /** The ids of the parts in maintenance. */
    readonly held: readonly string[] = [],
  ) {
    this.planned = new Set(causes.filter((each) => each.maintenance !== null).map(partOf));
    this.#causes = new Set(causes.map(partOf));
    this.#refusing = new Set(withIoErrors(status.problems).flatMap(({ arrays }) => arrays));
    this.#health = health(rows, columns);
    this.nodes = [...columns.keys()].sort(natural);
    this.parts = parts(fabric, this.nodes, this.#health);
    this.#through = fabric.connections.map(({ from, to }) => {
      const [near, far] = [this.parts.get(from), this.parts.get(to)];
      const ids = [
        from,
        to,
        near?.node && `node:${near.node}`,
        near?.adapter,
        near?.fabric,
        near?.switch,
        far?.switch,
        far?.controller,
        far?.array,
      ];
      return new Set(ids.flatMap((id) => id || []));
    });
  }

  look(part: Part): Look {
    if (this.#causes.has(part.id)) return "cause";
    return part.state === "down" && part.kind !== "node" ? "behind" : part.state;
  }

  refusesIo(id: string): boolean {
    return this.#refusing.has(id);
  }

  /** Return the state in words. A node that reports is never "down", which would invite starting its guests elsewhere. */
  stateText(part: Part): string {
    const t = texts.fabric;
    if (this.look(part) === "behind") return t.behind;
    if (this.refusesIo(part.id)) return `${t.states[part.state]}, ${t.refusesIo}`;
    if (this.lastFault(part)) return `${t.states.unknown}, ${this.lastFault(part)}`;
    if (part.kind !== "node" || part.state !== "down") return t.states[part.state];
    const { isCutOff, text } = this.health(part.id.replace(/^node:/, ""));
    return t.online(isCutOff ? t.noPath : text);
  }

  /** Return what had failed at a part when its silent node last reported, or nothing. */
  lastFault(part: Part): string {
    const state = this.fabric["last-faults"][part.id];
    if (!state || part.state !== "unknown") return "";
    return state === "down" ? texts.fabric.hadNoConnection : texts.fabric.hadFailedConnections;
  }

  health(node: string): Health {
    return this.#health.get(node) ?? { state: "unknown", text: texts.fabric.noReport };
  }

  /** Return all parts that are connected with any of these. */
  connected(ids: readonly string[]): ReadonlySet<string> {
    const found = new Set<string>();
    for (const through of this.#through) if (ids.some((id) => through.has(id))) for (const id of through) found.add(id);
    return found;
  }

  /** Return the boxes of nodes. Selected nodes and ports keep a box of their own. */
  boxes(chosen: readonly string[]): NodeBox[] {
    const inOrder = this.fabric["host-ports"].toSorted((one, other) => natural(one.device ?? "", other.device ?? ""));
    const ports = Map.groupBy(inOrder, (port) => port.node);
    const fold = this.nodes.length > FOLD;
    const key = (node: string): string => {
      const own = ports.get(node) ?? [];
      const isChosen = chosen.includes(`node:${node}`) || own.some((port) => chosen.includes(port.id));
      if (!fold || isChosen) return node;
      const { state, text } = this.health(node);
      return JSON.stringify([state, text, own.map((port) => this.#fate(port.id)).sort()]);
    };
    const boxes = [...Map.groupBy(this.nodes, key).values()].map((nodes) => ({
      nodes,
      health: this.health(nodes[0]!),
      ports: this.#rows(
        nodes.flatMap((node) => ports.get(node) ?? []),
        fold && nodes.length > 1,
      ),
    }));
    const rank = { down: 0, isolated: 0, partly: 1, unsteady: 1, unknown: 2, up: 3 };
    return fold ? boxes.sort((a, b) => rank[a.health.state] - rank[b.health.state] || a.nodes.length - b.nodes.length) : boxes;
  }

  /** Return the rows of an array's ports, at one controller or without any. */
  arrayPorts(array: string, controller: string | null): PortRow[] {
    const ports = this.fabric["array-ports"].filter((port) => port.array === array && port.controller === controller);
    return this.#rows(ports, this.fabric["array-ports"].length > FOLD_PORTS);
  }

  #rows(ports: { id: string; name: string; fabric: string; switch: string | null }[], fold: boolean): PortRow[] {
    const key = ({ id }: { id: string }) => (fold ? this.#fate(id) : id);
    return [...Map.groupBy(ports, key).values()].map((alike) => ({
      ids: alike.map((port) => port.id),
      name: alike.length === 1 ? shortened(this.#part(alike[0]!.id).name) : texts.fabric.ports(alike.length),
      look: this.look(this.#part(alike[0]!.id)),
      anchor: alike[0]!.switch ?? alike[0]!.fabric,
    }));
  }

  /** Return a text that is equal for ports that can share a row. */
  #fate(id: string): string {
    const port = this.#part(id);
    return `${port.switch ?? port.fabric} ${this.look(port)} ${this.lastFault(port)}`;
  }

  #part(id: string): Part {
    return this.parts.get(id)!;
  }
}

/** Return a part's name in a sentence. */
export function title(part: Part, parts: ReadonlyMap<string, Part>): string {
  const t = texts.fabric.names;
  const name = (id: string | undefined | null) => parts.get(id ?? "")?.name ?? "";
  switch (part.kind) {
    case "node":
      return part.name;
    case "host-port":
      return part.title ?? `${part.node} ${shortened(part.name)}`;
    case "adapter":
      return t.adapter(part.name, part.node ?? "");
    case "fabric":
      return t.fabric(part.name);
    case "switch":
      return t.switch(part.name, name(part.fabric));
    case "array-port":
      return t.arrayPort(shortened(part.name), name(part.array));
    case "controller":
      return t.controller(part.name, name(part.array));
    case "array":
      return t.array(part.name);
  }
}

/** Return the end of a port's name; of an iSCSI or NVMe port, its address. */
export function shortened(name: string): string {
  const address = name.replace(/^.*@(?=.*:\d+$)/, "");
  return /^0x[0-9a-f]{16}$/.test(address) ? `…${portName(address).slice(-8)}` : address;
}

function parts(fabric: Fabric, nodes: string[], healths: ReadonlyMap<string, Health>): ReadonlyMap<string, Part> {
  const adapters = Map.groupBy(
    fabric["host-ports"].filter((port) => port.adapter),
    (port) => port.adapter!,
  );
  const healthy = new Set(fabric.healthy);
  const all: Part[] = [
    ...nodes.map((name) => ({ id: `node:${name}`, kind: "node" as const, name, state: healths.get(name)?.state ?? "unknown" })),
    ...fabric["host-ports"].map((port) => ({
      ...port,
      kind: "host-port" as const,
      address: port.name,
      name: (port.device && port.label) || port.name,
    })),
    ...[...adapters].flatMap(([id, ports]) => (ports.length > 1 ? [adapter(id, ports)] : [])),
    ...fabric.fabrics.map((each) => ({ ...each, kind: "fabric" as const })),
    ...fabric.switches.map((each) => ({ ...each, kind: "switch" as const, name: String(each.domain) })),
    ...fabric["array-ports"].map((port) => ({ ...port, kind: "array-port" as const, address: port.name })),
    ...fabric.controllers.map((each) => ({ ...each, kind: "controller" as const, name: String(each.group) })),
    ...fabric.arrays.map((each) => ({ ...each, kind: "array" as const, name: portName(each.name) })),
  ];
  return new Map(
    all.map((part) => [part.id, { ...part, name: fabric.names[part.id] ?? part.name, state: healthy.has(part.id) ? "up" : part.state }]),
  );
}

function adapter(id: string, ports: Fabric["host-ports"]): Part {
  const [first] = ports;
  const state = ports.every((port) => port.state === first!.state) ? first!.state : "partly";
  return { id, kind: "adapter", name: id.slice(id.indexOf("/") + 1), node: first!.node, state };
}

/** Return how the LUNs of each node fare: what failed, or else the fewest paths that one has. */
function health(rows: Iterable<Row>, columns: ReadonlyMap<string, Column>): ReadonlyMap<string, Health> {
  const failed = new Map<string, number>();
  const withFailed = new Set<string>();
  const stalled = new Set<string>();
  const fewest = new Map<string, [number, number]>();
  for (const row of rows)
    for (const node in row.cells) {
      const { state, flags, "paths-active": active, "paths-total": total } = row.cells[node]!;
      if (flags?.includes("stalled")) stalled.add(node);
      if (state === "failed") withFailed.add(node);
      if (state === "failed" || state === "missing") failed.set(node, (failed.get(node) ?? 0) + 1);
      else if (active !== null && total !== null) {
        const [least, of] = fewest.get(node) ?? [1, 1];
        const isFewer = active * of === least * total ? active < least : active * of < least * total;
        if (isFewer || !fewest.has(node)) fewest.set(node, [active, total]);
      }
    }
  const withErrors = new Set([...status.ioErrors.values()].flatMap((nodes) => [...nodes]));
  const exposed = new Set(status.counted.filter(({ code }) => code === "single-point-of-failure").flatMap(({ nodes }) => nodes));
  const t = texts.fabric;
  return new Map(
    [...columns].map(([node, column]): [string, Health] => {
      const [active, total] = fewest.get(node) ?? [0, 0];
      if (column.head.state !== "optimal") return [node, { state: "unknown", text: column.lacksDaemon ? t.noDaemon : t.noReport }];
      if (failed.has(node))
        return [
          node,
          {
            state: "down",
            text: (withFailed.has(node) ? t.failed : t.missing)(failed.get(node)!),
            isCutOff: withFailed.has(node) && !total,
          },
        ];
      if (stalled.has(node)) return [node, { state: "down", text: t.stalled }];
      if (withErrors.has(node)) return [node, { state: "down", text: IO_ERRORS }];
      if (!total) return [node, { state: "up", text: t.noLuns }];
      return [node, { state: active < total || exposed.has(node) ? "partly" : "up", text: t.paths(active, total) }];
    }),
  );
}

/** Return the ids of the parts that need a name to be found in the rack. */
export function nameable({ switches, arrays, controllers }: Fabric): string[] {
  return [...switches, ...arrays, ...controllers].map(({ id }) => id);
}

/** The sign of each answer to "can this be taken out?". */
export const ANSWERS = { yes: "up", "without-spare": "partly", no: "down", "cannot-tell": "unknown" } as const;
