/**
 * The matrix, which events keep up to date. Each row and column is an object of its own, so that an event updates only
 * what it changes.
 */
import type { Schema } from "./api";
import { texts } from "./texts";
import { natural } from "./typed";

export type State = Schema["State"];
export type Cell = Omit<Schema["AgedCell"], "age">;
export type LunHead = Omit<Schema["Lun"], "nodes">;
export type NodeHead = Omit<Schema["NodeRow"], "age">;
export type Cause = Schema["CauseEntry"];
export type Problem = Schema["ClusterProblem"];
export type Impact = Schema["ProblemImpact"];
export type Mute = Schema["Mute"];
type Gap = Schema["Unchecked"];
export type Cells = Readonly<Record<string, Cell>>;

/** The events in docs/reference/api.md. null: the object no longer exists. */
interface CellChange {
  wwid: string;
  node: string;
  cell: Cell | null;
  "cluster-state": State | null;
}
interface LunChange {
  wwid: string;
  lun: LunHead | null;
}
interface NodeChange {
  node: string;
  head: NodeHead | null;
}
interface WarningsChange {
  warnings: string[];
}
type ProblemsChange = Pick<Schema["StatusDocument"], "problems" | "advice" | "unexamined" | "harm" | "impacts">;

/** What the doctor found beyond the live status, at `time` (milliseconds) on this number of nodes. */
interface Examination {
  time: number;
  nodes: number;
  problems: Problem[];
  gaps: Gap[];
}
/** After this time, agents have examined their nodes again. */
const EXAMINATION_MS = 15 * 60_000;
export const SEVERITIES = ["error", "warning", "info"];

/** A LUN has the worst state of its cells. */
export const WORST_FIRST: State[] = ["failed", "missing", "degraded", "unknown", "optimal"];
export const RANK = Object.fromEntries(WORST_FIRST.map((state, place) => [state, place])) as Record<State, number>;

/** A flag that only the web UI adds to cells: their requests have failed, whatever the state of their paths. */
export const IO_ERRORS = "I/O errors";
const NOWHERE: ReadonlyMap<string, ReadonlySet<string>> = new Map();

/** Return the incidents with recent logged errors that nobody has acknowledged. */
export function withIoErrors(problems: Problem[]): Problem[] {
  return problems.filter(
    ({ code, severity, events, mute }) => code === "io-failed" && severity === "error" && events?.length && !mute?.accepted,
  );
}

/** Return by WWID the nodes with such errors. */
function ioErrorsOf(problems: Problem[]): typeof NOWHERE {
  const cells = withIoErrors(problems).flatMap((problem) => problem.cells);
  return nodesByLun(cells.filter(({ reason }) => reason === "io-failed"));
}

function nodesByLun(cells: Problem["cells"]): typeof NOWHERE {
  const places = new Map<string, Set<string>>();
  for (const { luns, nodes } of cells) for (const wwid of luns) places.set(wwid, new Set([...(places.get(wwid) ?? []), ...nodes]));
  return places.size ? places : NOWHERE;
}

/** Another such flag: the map has another size than on other nodes, or than its LUN. */
const SIZE_DIFFERS = "size differs";
const ERROR_FLAGS = new Set([IO_ERRORS, SIZE_DIFFERS, ...Object.values(texts.cluster.errors)]);

function flagOf({ code, severity, mute, advice }: Problem): string | undefined {
  if (mute || advice) return undefined;
  if (code === "size-differs" || code === "map-size-differs") return SIZE_DIFFERS;
  return severity === "error" ? texts.cluster.errors[code] : undefined;
}

/** Return each such flag that occurs, with its nodes by WWID. */
function errorsOf(problems: Problem[]): [flag: string, places: typeof NOWHERE][] {
  const places = new Map([[IO_ERRORS, ioErrorsOf(problems)]]);
  for (const [flag, alike] of Map.groupBy(problems, flagOf)) if (flag) places.set(flag, nodesByLun(alike.flatMap(({ cells }) => cells)));
  return [...places].filter(([, luns]) => luns.size);
}

/** The state whose color and symbol a cell has. */
export function lookOf(cell: Cell): State {
  return cell.flags.some((flag) => ERROR_FLAGS.has(flag)) ? "failed" : cell.state;
}

const OF_LOST_PATHS = ["single-domain", "below-expected", "non-preferred-group", "queueing"];

/** The flags of a cell that do not just follow from its lost paths. */
export function otherFlags({ state, flags }: Cell): string[] {
  return state === "degraded" || state === "failed" ? flags.filter((flag) => !OF_LOST_PATHS.includes(flag)) : flags;
}

/** Return the problems that a component is flapping, by the id of the problem that it is down now. */
function flappingOf(problems: Problem[]): Map<string, Problem> {
  const ongoing = new Map(problems.filter(({ mute, severity }) => !mute && severity !== "info").map((problem) => [problem.id, problem]));
  const byDown = new Map<string, Problem>();
  for (const { id, severity } of ongoing.values()) {
    const flapping = ongoing.get(`unsteady:${id}`);
    if (flapping && ["error", flapping.severity].includes(severity)) byDown.set(id, flapping);
  }
  return byDown;
}

/** Return problems without those that share the row of another. */
export function onePerFault(problems: Problem[]): Problem[] {
  const joined = new Set(flappingOf(problems).values());
  return problems.filter((problem) => !joined.has(problem));
}

/** Whether a cell has nothing but usable paths. */
export function isCalm(cell: Cell): boolean {
  return cell.state === "optimal" && !cell.flags.length;
}

/** The symbol of a problem or of its harm. */
export function signOf({ severity, plugin }: Pick<Problem, "severity"> & Partial<Problem>): State | "info" {
  return severity === "error" ? "failed" : plugin === "UNKNOWN" ? "unknown" : severity === "info" ? "info" : "degraded";
}

/** A LUN and its cells by node. */
export class Row {
  head: LunHead;
  cells: Cells;

  constructor(
    readonly wwid: string,
    head: LunHead,
    cells: Cells,
  ) {
    this.head = $state.raw(head);
    this.cells = $state.raw(cells);
  }

  get name(): string {
    return this.head.label;
  }

  /** The name that an admin gave to its array, else vendor and product. */
  get array(): string | null {
    return this.head["array-label"] ?? this.head.array;
  }

  /** The flags of the LUN, each with its number of nodes. */
  get flags(): Map<string, number> {
    const counts = new Map<string, number>();
    for (const node in this.cells) for (const flag of this.cells[node]!.flags) counts.set(flag, (counts.get(flag) ?? 0) + 1);
    for (const [flag, places] of status.errors) if (places.has(this.wwid)) counts.set(flag, places.get(this.wwid)!.size);
    return counts;
  }

  /** The flags for errors that the state of its paths does not show. */
  get errors(): string[] {
    return status.errors.filter(([, places]) => places.has(this.wwid)).map(([flag]) => flag);
  }

  /** The state whose symbol and place the row has. */
  get look(): State {
    return this.errors.length ? "failed" : this.head["cluster-state"];
  }

  /** Whether the API reports nothing but usable paths for the LUN. */
  get calm(): boolean {
    return this.head["cluster-state"] === "optimal" && !this.head.warnings.length && !this.flags.size;
  }
}

/** A node. `spoke`: the time of its last report in milliseconds of the browser's clock. */
export class Column {
  head: NodeHead;
  spoke: number | null;

  constructor(
    readonly node: string,
    head: NodeHead,
    spoke: number | null,
  ) {
    this.head = $state.raw(head);
    this.spoke = $state(spoke);
  }

  /** The state of a LUN on this node; null: not mapped. Without a cell it is unknown if the node's maps are unknown. */
  cell(row: Row): Cell | null {
    const cell = row.cells[this.node];
    const errors = status.errors.filter(([, places]) => places.get(row.wwid)?.has(this.node));
    if (cell && errors.length) return { ...cell, flags: [...errors.map(([flag]) => flag), ...cell.flags] };
    if (cell || this.head["maps-known"]) return cell ?? null;
    const reason = this.head.reason ?? "";
    return { state: "unknown", "paths-active": null, "paths-total": null, reason, flags: [], since: null };
  }

  /** Whether the node is online, and has reported that its multipathd does not work. */
  get lacksDaemon(): boolean {
    return (
      this.head.online === 1 && !this.head["maps-known"] && ["not-running", "not-responding", "not-installed"].includes(this.head.daemon)
    );
  }

  /** Whether the API reports no problem of the node itself. */
  get calm(): boolean {
    return this.head.state === "optimal" && !this.head.apply?.error && !this.head.warnings.length;
  }
}

class Status {
  rows = $state.raw<ReadonlyMap<string, Row>>(new Map());
  columns = $state.raw<ReadonlyMap<string, Column>>(new Map());
  warnings = $state.raw<string[]>([]);
  /** What is broken, the worst first. An event only reports that this changed: `App` reads it again. */
  causes = $state.raw<Cause[]>([]);
  /** Everything that is wrong, the worst first. */
  problems = $state.raw<Problem[]>([]);
  ioErrors = $derived(ioErrorsOf(this.problems));
  errors = $derived(errorsOf(this.problems));
  /** A text that changes when a node comes, goes or applies a configuration. */
  applied = $derived(JSON.stringify([...this.columns.values()].map(({ head }) => [head.online, head.daemon, head.apply])));
  /** What an admin called the cluster. */
  name = $state<string | null>(null);
  advice = $state.raw<Problem[]>([]);
  harm = $state.raw<Schema["Harm"][]>([]);
  impacts = $state.raw<Impact[]>([]);
  flapping = $derived(flappingOf(this.problems));
  unexamined = $state.raw<Gap[]>([]);
  examination = $state.raw<Examination | null>(null);
  /** Problems and advice with those of the last examination, the worst first. */
  all = $derived.by(() => {
    const found = this.examination?.problems ?? [];
    const ids = new Set(found.map(({ id }) => id));
    const live = [...this.problems, ...this.advice].filter(({ id }) => !ids.has(id));
    return [...live, ...found].sort((a, b) => SEVERITIES.indexOf(a.severity) - SEVERITIES.indexOf(b.severity));
  });
  /** The problems that every count in the web UI means. */
  counted = $derived(onePerFault(this.all).filter(({ advice, mute, severity }) => !advice && !mute && severity !== "info"));
  openAdvice = $derived(this.all.filter(({ advice, mute }) => advice && !mute));
  /** "3 problems", or nothing. */
  summary = $derived(this.counted.length ? texts.problems.count(this.counted.length) : "");
  /** What neither the agents nor the last examination have examined. */
  gaps = $derived(joined([...this.unexamined, ...(this.examination?.gaps ?? [])]));
  /** Whether the matrix was read. An empty one would look healthy. */
  known = $state(false);
  /** Changes when rows need sorting or filtering again. */
  version = $state(0);
  /** Copies of cells that are not drawn yet. Events that arrive together share one for each row. */
  readonly #fresh = new Set<Cells>();
  #expiry: ReturnType<typeof setTimeout> | undefined;

  /** Return the label of a LUN, or `otherwise` if it has only its WWID. */
  nameOf(wwid: string, otherwise = wwid): string {
    const label = this.rows.get(wwid)?.name ?? wwid;
    return label === wwid ? otherwise : label;
  }

  causeOf(problem: Problem): Cause | undefined {
    return problem.cause === null ? undefined : this.causes.find(({ id }) => id === problem.cause);
  }

  /** Add what the doctor found and the live status lacks: further problems, and further LUNs or nodes of one. */
  examined({ problems, unexamined, examined }: Schema["Diagnosis"]): void {
    const live = this.#byId();
    const further = problems.filter((each) => {
      const known = live.get(each.id);
      return !known || (!known.cause && reachesBeyond(each, known));
    });
    const gaps = unexamined.map(({ what, why, node }) => ({ what, why, nodes: node === null ? [] : [node] }));
    this.examination = { time: Date.now(), nodes: examined.length, problems: further, gaps };
    clearTimeout(this.#expiry);
    this.#expiry = setTimeout(() => (this.examination = null), EXAMINATION_MS);
  }

  /** Return the causes that list a LUN on a node among their cells. */
  causesAt(wwid: string, node: string): Cause[] {
    return this.causes.filter(({ cells }) => cells.some(({ nodes, luns }) => nodes.includes(node) && luns.includes(wwid)));
  }

  /** Replace the whole status, and keep the objects of existing rows and columns. */
  take(document: Schema["StatusDocument"]): void {
    const rows = new Map<string, Row>();
    for (const lun of document.luns) {
      const { nodes, ...head } = lun;
      const row = this.rows.get(lun.wwid);
      if (row) [row.head, row.cells] = [head, nodes];
      rows.set(lun.wwid, row ?? new Row(lun.wwid, head, nodes));
    }
    const columns = new Map<string, Column>();
    for (const { age, ...head } of document.nodes) {
      const column = this.columns.get(head.node);
      if (column) [column.head, column.spoke] = [head, spoke(age)];
      columns.set(head.node, column ?? new Column(head.node, head, spoke(age)));
    }
    [this.rows, this.columns, this.warnings, this.causes] = [rows, columns, document.warnings, document.causes];
    this.#problems(document);
    this.name = document.name;
    this.known = true;
    this.version++;
  }

  /** Apply an event of the stream. */
  change(kind: string, data: unknown): void {
    if (kind === "cell") this.#cell(data as CellChange);
    else if (kind === "lun") this.#lun(data as LunChange);
    else if (kind === "node") this.#node(data as NodeChange);
    else if (kind === "warnings") this.warnings = (data as WarningsChange).warnings;
    else if (kind === "problems") this.#problems(data as ProblemsChange);
    this.version++;
  }

  /** Update the ages of reports, because unchanged reports raise no event. */
  ages(nodes: { node: string; age: number | null }[]): void {
    for (const { node, age } of nodes) {
      const column = this.columns.get(node);
      if (column) column.spoke = spoke(age);
    }
  }

  /** Take the live problems. One that changed is newer than the last examination. */
  #problems({ problems, advice, unexamined, harm, impacts }: ProblemsChange): void {
    const before = this.#byId();
    [this.problems, this.advice, this.unexamined, this.harm] = [problems, advice, unexamined, harm];
    this.impacts = impacts;
    if (!this.examination) return;
    const after = this.#byId();
    const kept = this.examination.problems.filter(({ id }) => JSON.stringify(before.get(id)) === JSON.stringify(after.get(id)));
    this.examination = { ...this.examination, problems: kept };
  }

  #byId(): Map<string, Problem> {
    return new Map([...this.problems, ...this.advice].map((each) => [each.id, each]));
  }

  #cell({ wwid, node, cell, "cluster-state": state }: CellChange): void {
    const row = this.rows.get(wwid) ?? this.#made(wwid);
    if (!this.#fresh.size) queueMicrotask(() => this.#fresh.clear());
    const cells: Record<string, Cell> = this.#fresh.has(row.cells) ? row.cells : { ...row.cells };
    if (cell) cells[node] = cell;
    else delete cells[node];
    this.#fresh.add((row.cells = cells));
    if (state === null) this.#lun({ wwid, lun: null });
    else if (state !== row.head["cluster-state"]) row.head = { ...row.head, "cluster-state": state };
  }

  #lun({ wwid, lun }: LunChange): void {
    if (lun) (this.rows.get(wwid) ?? this.#made(wwid)).head = lun;
    else this.rows = new Map([...this.rows].filter(([each]) => each !== wwid));
  }

  #made(wwid: string): Row {
    const head: LunHead = {
      wwid,
      alias: null,
      label: wwid,
      number: null,
      name: null,
      "cluster-state": "unknown",
      size: null,
      transport: null,
      array: null,
      "array-label": null,
      storages: [],
      warnings: [],
    };
    const row = new Row(wwid, head, {});
    this.rows = new Map([...this.rows, [wwid, row]]);
    return row;
  }

  #node({ node, head }: NodeChange): void {
    const column = this.columns.get(node);
    if (head && column) column.head = head;
    else if (head) this.columns = byName([...this.columns, [node, new Column(node, head, null)]]);
    else this.columns = byName([...this.columns].filter(([each]) => each !== node));
  }
}

/** Compare the labels of LUNs: `PURE#2` is before `PURE#11`. */
export const byLabel = new Intl.Collator("en", { numeric: true }).compare;

/** Compare LUNs by array, then by LUN number, as the commands do. Unknown ones are last. */
export function byArray(a?: Row, b?: Row): number {
  const arrays = Number(!a?.array) - Number(!b?.array) || byLabel(a?.array ?? "", b?.array ?? "");
  return arrays || (a?.head.number ?? Number.MAX_SAFE_INTEGER) - (b?.head.number ?? Number.MAX_SAFE_INTEGER);
}

/** Compare rows by state, array, LUN number and name. Of equally bad LUNs, those with a storage are first. */
export function compare(a: Row, b: Row): number {
  const worse = RANK[a.look] - RANK[b.look];
  if (worse) return worse;
  const byStorage = Math.sign(b.head.storages.length) - Math.sign(a.head.storages.length);
  if (byStorage && a.look !== "optimal") return byStorage;
  return byArray(a, b) || byLabel(a.name, b.name) || (a.wwid < b.wwid ? -1 : 1);
}

/** Whether a problem has a node, or a LUN on a node, that another one lacks. */
function reachesBeyond(problem: Problem, other: Problem): boolean {
  const places = ({ nodes, cells }: Problem) => [
    ...nodes,
    ...cells.flatMap((each) => each.nodes.flatMap((node) => each.luns.map((wwid) => `${node} ${wwid}`))),
  ];
  const known = new Set(places(other));
  return places(problem).some((place) => !known.has(place));
}

/** Return one gap for all nodes with the same subject and reason. */
function joined(gaps: Gap[]): Gap[] {
  const found = new Map<string, Gap>();
  for (const gap of gaps) {
    const key = `${gap.what}\n${gap.why}`;
    found.set(key, { ...gap, nodes: [...new Set([...(found.get(key)?.nodes ?? []), ...gap.nodes])] });
  }
  return [...found.values()];
}

function byName(columns: [string, Column][]): ReadonlyMap<string, Column> {
  return new Map(columns.sort(([a], [b]) => natural(a, b)));
}

function spoke(age: number | null): number | null {
  return age === null ? null : Date.now() - age * 1000;
}

export const status = new Status();
