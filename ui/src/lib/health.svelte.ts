/** How each node and the whole cluster fare. Both claim no more than is known. */
import { untrack } from "svelte";
import { range } from "./format";
import { RANK, signOf, status, WORST_FIRST, type Column, type Problem, type State } from "./status.svelte";
import { texts } from "./texts";

/** `state` is null if a node has neither LUNs nor problems. `word` is a short form of `text`. */
export interface NodeHealth {
  state: State | null;
  text: string;
  word: string;
  paths: { usable: number; expected: number };
}

const byNode = $derived.by(() => {
  // Each event changes the version, so thousands of cells need not be tracked.
  void [status.version, status.counted];
  return untrack(() => new Map([...status.columns.values()].map((column) => [column, judged(column)])));
});

/** Return the worst of a node's report, its LUNs and its problems. */
export function healthOf(column: Column): NodeHealth {
  return byNode.get(column) ?? judged(column);
}

const OF_LOST_LUNS = ["luns-failed", "luns-missing", "luns-without-map", "all-paths-size-zero", "storage-not-mapped"];

/** Whether the failed and missing LUNs of a node are only a warning, because all their problems are. */
export function isHarmless(node: string): boolean {
  const losses = status.all.filter(({ code, cells }) =>
    cells.some(({ nodes, reason }) => nodes.includes(node) && (reason === "no-path" || OF_LOST_LUNS.includes(code))),
  );
  return losses.length > 0 && losses.every(({ severity }) => severity === "warning");
}

function judged(column: Column): NodeHealth {
  const { node, head } = column;
  const luns = { failed: 0, missing: 0, degraded: 0, unknown: 0, optimal: 0 };
  const paths = { usable: 0, expected: 0 };
  for (const row of status.rows.values()) {
    const cell = row.cells[node];
    if (!cell) continue;
    luns[cell.state]++;
    paths.expected += cell["paths-total"] ?? 0;
    if (cell.state !== "unknown") paths.usable += cell["paths-active"] ?? 0;
  }
  const found: { state: State; text: string; word?: string }[] = [];
  for (const state of WORST_FIRST) {
    if (!luns[state] || state === "optimal") continue;
    const isWarning = (state === "failed" || state === "missing") && isHarmless(node);
    found.push({ state: isWarning ? "degraded" : state, text: texts.problems.luns(luns[state], state), word: texts.states[state] });
  }
  const problems = status.counted.filter(({ nodes }) => nodes.includes(node));
  for (const problem of problems) found.push({ state: stateOn(node, problem), text: texts.problems.count(problems.length) });
  if (head.apply?.error && !head.apply.waits) found.push({ state: "failed", text: texts.node.applyError, word: texts.states.failed });
  // Both `failed` and `missing` are errors. Among equals, the LUNs tell the most.
  const rank = (state: State) => Math.max(RANK[state], RANK.missing);
  const [worst] = found.sort((a, b) => rank(a.state) - rank(b.state));
  if (head.state !== "optimal") {
    const word = head.online === 0 ? texts.node.offline : texts.states[head.state];
    const state = worst && RANK[worst.state] < RANK.degraded ? worst.state : head.state;
    return { state, word, text: column.lacksDaemon ? texts.node.daemon[head.daemon]! : word, paths };
  }
  if (worst) return { word: worst.text, ...worst, paths };
  const text = luns.optimal ? texts.node.healthy : texts.cluster.noLuns;
  return { state: luns.optimal ? "optimal" : null, text, word: text, paths };
}

/** A broken part that nodes share is an error only for those that it cuts off. */
function stateOn(node: string, problem: Problem): State {
  if (problem.severity !== "error") return problem.plugin === "UNKNOWN" ? "unknown" : "degraded";
  const isCutOff = problem.cells.some(({ nodes, reason }) => nodes.includes(node) && ["no-path", "stalled"].includes(reason));
  return problem.cause && problem.nodes.length > 1 && !isCutOff ? "degraded" : "failed";
}

/** Whether the state of a node's LUNs is known. */
export function reports({ head }: Column): boolean {
  return head.state !== "unknown" && Boolean(head["maps-known"]);
}

/** Whether a problem stands for an open maintenance window. */
export function isWindow({ code }: Problem): boolean {
  return code === "maintenance" || code === "maintenance-overdue";
}

/** Whether the store fails. The top of each page then says why. */
export function isStoreLost(): boolean {
  return status.warnings.length > 0 && status.problems.some(({ code }) => code === "store-unavailable");
}

/** Return the answer to "Is anything wrong?". */
export function verdict(isLost: boolean): { sign: State | "info" | "maintenance"; text: string } {
  const t = texts.problems;
  const unsure = (text: string) => ({ sign: "unknown" as const, text });
  if (isLost) return unsure(t.lost);
  if (!status.known) return unsure(texts.loading);
  if (status.counted[0]) return { sign: signOf(status.counted[0]), text: status.summary };
  const unknown = [...status.columns.values()].filter((column) => !reports(column));
  const [names, daemon] = [range(unknown.map(({ node }) => node)), unknown[0]?.head.daemon];
  if (daemon && unknown.every((column) => column.lacksDaemon && column.head.daemon === daemon))
    return unsure(texts.node.daemonOn(texts.node.daemon[daemon]!, names));
  if (unknown.length) return unsure(t.unknown(names));
  const doubt = status.problems.find(({ plugin, mute }) => plugin === "UNKNOWN" && !mute);
  if (doubt) return unsure(doubt.title);
  if (!status.columns.size) return unsure(texts.configuration.drift.none);
  if (status.problems.some(isWindow)) return { sign: "maintenance", text: t.planned };
  if (status.all.some(({ mute, advice }) => mute && !advice)) return { sign: "info", text: t.onlyMuted };
  if (!status.rows.size) return { sign: "info", text: t.noLuns };
  // problems follow the cells by up to a second
  const worse = [...status.rows.values()].map(({ head }) => head["cluster-state"]).filter((state) => RANK[state] < RANK.unknown);
  const worst = WORST_FIRST.find((state) => worse.includes(state));
  if (worst && !status.problems.length) return { sign: worst, text: t.luns(worse.filter((state) => state === worst).length, worst) };
  const isOptimal = !status.warnings.length && [...byNode.values()].every(({ state }) => (state ?? "optimal") === "optimal");
  return { sign: isOptimal ? "optimal" : "info", text: status.gaps.length ? t.noneExamined : t.none };
}
