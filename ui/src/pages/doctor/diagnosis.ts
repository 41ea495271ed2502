/** The doctor's findings (docs/reference/findings.md). */
import { get, type Schema } from "../../lib/api";
import { finder } from "../../lib/typed";

export type Diagnosis = Schema["Diagnosis"];
export type Finding = Diagnosis["findings"][number];
export type Severity = Finding["severity"];
export type Mute = Schema["Mute"];

/** What a mute needs of a finding. */
export type Mutable = Pick<Finding, "code" | "kind" | "subject" | "nodes" | "alias">;

export const DAY_SECONDS = 86_400;

export const SEVERITIES: Severity[] = ["error", "warning", "info"];
/** The request waits for all nodes, and LVM can be slow. */
const SECONDS = 180;

export function diagnosis(signal: AbortSignal): Promise<Diagnosis> {
  return get("/cluster/multipath/doctor", { seconds: SECONDS, signal });
}

export interface Filters {
  severity: Severity | null;
  node: string | null;
  text: string;
}

export function matches(finding: Finding, { severity, node, text }: Filters): boolean {
  if (severity && finding.severity !== severity) return false;
  if (node && !finding.nodes.includes(node) && !(finding.kind === "node" && finding.subject === node)) return false;
  const about = [finding.code, finding.subject, finding.alias ?? "", finding.seen, ...finding.nodes].join(" ");
  return finder(text)(about);
}

/** Epoch seconds -> "1 Dec 2026, 14:05" in local time. */
export function date(seconds: number): string {
  return new Date(seconds * 1000).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "short", hourCycle: "h23" });
}
