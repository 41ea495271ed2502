/** The I/O of guests, LUNs and parts of the SAN, read again and again while a component shows it. */
import { get, type Schema } from "./api";
import { follow, NO_EVENT, type Answered } from "./question.svelte";

/** Events do not repeat these requests to all nodes. */
const RULE = { state: NO_EVENT, isCostly: true };

export type Traffic = Answered<Schema["ClusterIo"]>;
export const followTraffic = (query: () => { component: string[]; luns?: boolean } | null) =>
  follow((query, signal) => get("/cluster/multipath/io", { query, seconds: 150, signal }), { ...RULE, query });

export const followIoHistory = (query: () => { component: string[]; span: string }) =>
  follow((query, signal) => get("/cluster/multipath/io/history", { query, signal }), { ...RULE, query, keeps: true });

export type Load = Answered<Schema["ClusterLoad"]>;
export const followLoad = (query: () => { name: string } | null) =>
  follow((query, signal) => get("/cluster/multipath/load", { query, seconds: 60, signal }), { ...RULE, query });

export const followLoadHistory = (query: () => { name: string; node: string | undefined; span: string }) =>
  follow((query, signal) => get("/cluster/multipath/load/history", { query, seconds: 60, signal }), { ...RULE, query, keeps: true });

type Port = Schema["PortIo"] | Schema["PortIoHistory"];
export const sideOf = (id: string) => (id.startsWith("host-port:") ? "host" : "array");

/** Return the short name of a port, such as `host2`. */
function portLabel({ id, name, label }: Port, withNode: boolean): string {
  const node = withNode && /^host-port:([^/]*)/.exec(id)?.[1];
  return [node, label ?? name ?? id].filter(Boolean).join(" ");
}

/** Return ports with their short names and in the order of these, the initiators first. */
export function labeled<P extends Port>(ports: P[], withNode = false): (P & { label: string })[] {
  const named = ports.map((port) => ({ ...port, label: portLabel(port, withNode) }));
  named.sort((one, other) => one.label.localeCompare(other.label, "en", { numeric: true }));
  return ["host", "array"].flatMap((side) => named.filter(({ id }) => sideOf(id) === side));
}

/** What charts and tables show of a sample. */
export const MEASURES = {
  requests: (rates: Schema["Rates"]) => rates.iops,
  throughput: (rates: Schema["Rates"]) => (rates["read-bytes"] + rates["write-bytes"]) / 1e6,
  latency: (rates: Schema["Rates"]) => rates["latency-ms"],
};
export type Measure = keyof typeof MEASURES;
export const ALL_MEASURES = Object.keys(MEASURES) as Measure[];
