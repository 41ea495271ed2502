/** The first steps of a new cluster, and whether each is done. */
import { alerts } from "../../lib/alerts.svelte";
import { get } from "../../lib/api";
import { remember, remembered } from "../../lib/cookie";
import { range } from "../../lib/format";
import { Question } from "../../lib/question.svelte";
import { status } from "../../lib/status.svelte";
import { texts } from "../../lib/texts";
import { current } from "../configuration/current.svelte";
import { nameable } from "../fabric/model";

export const STEPS = ["alerts", "names", "configuration"] as const;
export type StepName = (typeof STEPS)[number];

/** `why`: the reason why the step has failed, or its state is unknown. */
interface Progress {
  state: "done" | "open" | "failed" | "unknown";
  why: string;
}

/** `isDone` is null until the answer has come. A `doubt` outranks it, because the answer may be old or empty. */
function progress(isDone: boolean | null, doubt: string | null | undefined): Progress {
  if (doubt) return { state: "unknown", why: texts.start.unread(doubt) };
  return isDone === null ? { state: "unknown", why: texts.loading } : { state: isDone ? "done" : "open", why: "" };
}

/** A configuration that a node has failed to apply is not done. */
function withRollout(written: Progress): Progress {
  const failed = [...status.columns.values()].filter(({ head }) => head.apply?.error && !head.apply.waits);
  const error = failed[0]?.head.apply?.error;
  if (written.state !== "done" || !error) return written;
  return { state: "failed", why: texts.start.notApplied(range(failed.map(({ node }) => node)), error) };
}

class Steps {
  readonly fabric = new Question(() => get("/cluster/multipath/fabric"), { state: () => [status.warnings] });
  dismissed = $state(remembered("first-steps") === "dismissed");
  all: Record<StepName, Progress> = $derived.by(() => {
    const [overview, fabric, index] = [alerts.overview.found, this.fabric.found, current.index];
    return {
      alerts: progress(overview && overview.routes.length > 0, alerts.overview.doubt || overview?.trouble),
      // The agent answers from its view, which outlasts the store. Only the warnings tell that.
      names: progress(
        fabric && status.known ? ["cluster", ...nameable(fabric)].every((id) => fabric.names[id]) : null,
        this.fabric.doubt || status.warnings[0],
      ),
      configuration: withRollout(
        progress(index && (current.wanted !== null || index.problems.length + index.skipped.length > 0), current.question.doubt),
      ),
    };
  });
  open = $derived(STEPS.filter((name) => this.all[name].state === "open"));

  follow(options: Parameters<Question<unknown>["follow"]>[0] = {}): void {
    for (const question of [alerts.overview, this.fabric, current.question]) question.follow(options);
  }

  dismiss(dismissed: boolean): void {
    this.dismissed = dismissed;
    remember("first-steps", dismissed ? "dismissed" : "offered");
  }
}

export const steps = new Steps();
