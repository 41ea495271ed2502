/** The doctor's findings (docs/reference/findings.md). */
import { get, type Schema } from "../../lib/api";
import type { Cause } from "../../lib/status.svelte";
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
const SECONDS = 90;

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

/** Return the finding about a cause. */
export function findingOf(cause: Cause): Mutable {
  const isLun = cause.kind === "lun" || cause.kind === "path";
  const code = isLun ? "lun-not-served" : cause.state === "unsteady" ? "part-unsteady" : "part-down";
  return { code, kind: "cause", subject: cause.id, nodes: cause.nodes, alias: null };
}

/** Whether a cause is muted now. A mute about LUNs ends when another LUN has the same problem. */
export function isMuted(cause: Cause, mutes: readonly Mute[]): boolean {
  const { code, subject } = findingOf(cause);
  return mutes.some(
    (mute) =>
      mute.code === code &&
      mute.subject === subject &&
      mute.until * 1000 > Date.now() &&
      (code !== "lun-not-served" || mute.affected.some(({ luns }) => cause.luns.every((lun) => luns.includes(lun)))),
  );
}
