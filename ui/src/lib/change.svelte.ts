/** The one way to change something: get the server's plan, show it, send what the user has agreed to, and learn the result. */
import { ApiError, attempt, type Fields, type Plan, type Wish } from "./api";

export type Phase = "editing" | "previewing" | "sending" | "saved" | "rejected" | "conflict" | "unknown";
/** Reads whether a change is done, after its answer was lost. Returns its result if it is. Throws ApiError. */
type Check<T> = () => Promise<{ data: T } | null>;

export interface Options<T> {
  /** A small change. It is planned when it is submitted, and then waits only if its plan has something to read. */
  quick?: boolean;
  /** Fields that only the real request has, such as a comment. They must not add to the plan. */
  also?: (previewed: T) => Fields;
  /** The fields with which the request means the same `seconds` later, even if it is done by then. Throws ApiError. */
  repeated?: (previewed: T, seconds: number, sent: Fields) => Fields | Promise<Fields>;
  /** For a change whose plan is never empty: whether a new preview shows it as done. */
  isDone?: (previewed: T) => boolean;
  /** No plan shows whether the change is done, but repeating it does no harm. */
  unverifiable?: boolean;
  /** Runs when a request has ended, even if its page is gone. */
  onsettled?: () => unknown;
}

/** With these codes, an error of the server leaves open whether the change is stored. A proxy's error has no code. */
const OPEN_CODES = ["", "defect", "store", "store-unavailable", "unreachable", "no-answer-in-time"];
const AGAIN_MS = 3000;

export const objections = (plan: Plan | null): string[] => (plan ? [...plan.dangers, ...plan.unchecked] : []);
const isLost = ({ status, code }: ApiError) => status === 0 || (status >= 500 && OPEN_CODES.includes(code));
const asApiError = (error: unknown) =>
  error instanceof ApiError ? error : new ApiError(400, error instanceof Error ? error.message : String(error));

/** What outlives pages and sessions. It belongs to one user. */
class Changes {
  /** Grows after each request that may have changed something. */
  count = $state(0);
  /** The changes whose dialog went before their result came. */
  left = $state.raw<{ title: string; action: Action<unknown> }[]>([]);
  readonly drafts = new Map<string, unknown>();
  isSignedIn = false;
  #user = "";

  /** Follow the session. Another user starts with nothing. */
  belongTo(user: string | null): void {
    this.isSignedIn = user !== null;
    if (user === null || user === this.#user) return;
    for (const { action } of this.left) action.reset();
    [this.#user, this.left] = [user, []];
    this.drafts.clear();
  }

  /** Return the draft with this name, which `create` makes at first. */
  draft<D>(name: string, create: () => D): D {
    if (!this.drafts.has(name)) this.drafts.set(name, create());
    return this.drafts.get(name) as D;
  }

  dismiss(action: Action<unknown>): void {
    this.left = this.left.filter((each) => each.action !== action);
  }
}
export const changes = new Changes();

/** The state of a request that changes something. */
export class Action<T> {
  phase = $state<Phase>("editing");
  result = $state.raw<T | null>(null);
  /** It stays if a change turns out to be saved. */
  error = $state.raw<ApiError | null>(null);
  /** Whether the error is that of the real request. */
  wasSent = $state(false);
  /** After a lost answer: whether the server's state is being read, or what it showed. */
  finding = $state<"reading" | "done" | "not-done" | "unverifiable" | null>(null);
  /** Only the latest request may set the state. */
  protected turn = 0;
  protected withoutProof: "not-done" | "unverifiable" = "not-done";

  /** The errors by field. */
  get errors(): Record<string, string> {
    return this.error?.errors ?? {};
  }

  /** Whether the result is still to come. */
  get isPending(): boolean {
    return this.phase === "sending" || this.finding === "reading";
  }

  /** Whether the real request has failed. It may have changed the state all the same, and its error must outlast that. */
  get hasFailed(): boolean {
    return this.wasSent && this.phase === "rejected";
  }

  /** Start anew, and ignore running requests. */
  reset(phase: Phase = "editing"): void {
    this.turn++;
    [this.phase, this.error, this.result, this.wasSent, this.finding] = [phase, null, null, false, null];
  }

  /** Send the request, and return whether the change is saved. */
  async run(send: () => Promise<T>, check?: Check<T>): Promise<boolean> {
    this.reset("sending");
    const turn = this.turn;
    this.wasSent = true;
    try {
      const data = await send();
      if (turn === this.turn) [this.result, this.phase] = [data, "saved"];
    } catch (error) {
      if (turn === this.turn) this.fail(error);
    }
    if (turn === this.turn && this.phase === "unknown" && check) await this.find(check);
    changes.count++;
    return turn === this.turn && this.phase === "saved";
  }

  /** Read what happened, until the server responds. */
  protected async find(check: Check<T>): Promise<void> {
    const turn = this.turn;
    this.finding = "reading";
    while (turn === this.turn) {
      try {
        if (changes.isSignedIn) {
          const done = await check();
          if (turn !== this.turn) return;
          this.finding = done ? "done" : this.withoutProof;
          if (done) [this.result, this.phase] = [done.data, "saved"];
          return;
        }
      } catch (thrown) {
        const error = asApiError(thrown);
        if (turn === this.turn && !isLost(error) && error.status !== 401) return void ([this.error, this.finding] = [error, null]);
      }
      await new Promise((resolve) => setTimeout(resolve, AGAIN_MS));
    }
  }

  protected fail(thrown: unknown): void {
    const error = (this.error = asApiError(thrown));
    // such a change is stored, but some nodes could not be watched
    if (error.code === "unwatched") this.phase = "saved";
    else if (error.code === "conflict") this.phase = "conflict";
    else this.phase = this.wasSent && isLost(error) ? "unknown" : "rejected";
  }
}

/** An action with a plan. */
export class Change<T> extends Action<T> {
  /** The answer of the preview. It stays while the next one runs. */
  plan = $state.raw<Plan | null>(null);
  previewed = $state.raw<T | null>(null);
  /** The plan has changed after the user agreed to it. */
  isReplanned = $state(false);
  /** The user accepts the objections of this plan. */
  force = $state(false);
  /** The page must read its data again. */
  isTouched = false;
  #check: Check<T> = async () => null;

  /** `wish` returns null while the form is incomplete. That of a quick change can throw for invalid input. */
  constructor(
    readonly wish: () => Wish<T> | null,
    readonly options: Options<T> = {},
  ) {
    super();
    if (options.unverifiable) this.withoutProof = "unverifiable";
  }

  /** A text that changes with the form. */
  get key(): string {
    try {
      return JSON.stringify(this.wish());
    } catch (error) {
      return String(error);
    }
  }

  get isReady(): boolean {
    if (this.isPending || this.phase === "previewing" || this.phase === "saved") return false;
    if (!this.plan) return Boolean(this.options.quick) && this.phase !== "unknown";
    return !this.plan["no-change"] && (this.force || !objections(this.plan).length);
  }

  /** Withdraw the consent too. */
  override reset(phase: Phase = "editing"): void {
    super.reset(phase);
    this.isReplanned = this.force = false;
    if (phase === "editing") this.plan = this.previewed = null;
  }

  async preview(): Promise<void> {
    this.reset("previewing");
    const turn = this.turn;
    try {
      const wish = this.wish();
      if (!wish) return this.reset();
      const { plan, data } = await attempt(wish, { "dry-run": true });
      if (turn === this.turn) [this.plan, this.previewed, this.phase] = [plan, data, "editing"];
    } catch (error) {
      if (turn !== this.turn) return;
      this.previewed = null;
      this.fail(error);
      await this.options.onsettled?.();
    }
  }

  /** Read again what became of a change without an answer. */
  async recheck(): Promise<void> {
    await this.find(this.#check);
    changes.count++;
    await this.options.onsettled?.();
  }

  /** Make the change, unless the user has something to read first. */
  async submit(): Promise<void> {
    if (!this.isReady) return;
    const [wasShown, shown, force] = [this.plan !== null, this.plan, this.force];
    if (!wasShown && !(await this.#isHarmless())) return;
    const wish = this.wish();
    if (!wish) return;
    const fields = { ...this.options.also?.(this.previewed as T), ...(force ? { force } : {}) };
    if (this.phase === "unknown") {
      // the first request may have ended since
      await this.recheck();
      if (this.finding !== this.withoutProof) return;
    }
    if (!wasShown || (await this.#stillHolds(wish, shown))) {
      this.isTouched = true;
      this.#check = this.#checkOf(wish, fields);
      await this.run(async () => (await attempt(wish, fields, this.plan)).data, this.#check);
    }
    await this.options.onsettled?.();
  }

  async #isHarmless(): Promise<boolean> {
    const previewing = this.preview();
    const turn = this.turn;
    await previewing;
    const plan = turn === this.turn ? this.plan : null;
    return plan !== null && !plan.question && !plan["no-change"] && !plan.warnings.length && !objections(plan).length;
  }

  /** The server refuses an outdated plan too, but only a preview has all that the dialog shows of the new one. */
  async #stillHolds(wish: Wish<T>, shown: Plan | null): Promise<boolean> {
    super.reset("sending");
    const turn = this.turn;
    try {
      const { plan, data } = await attempt(wish, { "dry-run": true });
      if (turn !== this.turn) return false;
      this.previewed = data;
      if (plan && !plan["no-change"] && plan.digest === shown?.digest) return true;
      this.#replan(plan);
    } catch (error) {
      if (turn === this.turn) this.fail(error);
    }
    return false;
  }

  /** A change is done if the plan to repeat it is empty. */
  #checkOf(wish: Wish<T>, fields: Fields): Check<T> {
    const [previewed, began] = [this.previewed as T, Date.now()];
    return async () => {
      const turn = this.turn;
      const same = await this.options.repeated?.(previewed, (Date.now() - began) / 1000, wish.fields);
      const { plan, data } = await attempt(wish, { ...fields, ...same, "dry-run": true });
      if (turn === this.turn) [this.plan, this.previewed, this.force] = [plan, this.options.unverifiable ? data : this.previewed, false];
      return plan?.["no-change"] || this.options.isDone?.(data) ? { data } : null;
    };
  }

  #replan(plan: Plan | null): void {
    this.reset("previewing");
    [this.plan, this.isReplanned, this.phase] = [plan, true, "editing"];
  }

  protected override fail(error: unknown): void {
    if (this.phase === "sending" && error instanceof ApiError && error.plan) return this.#replan(error.plan);
    super.fail(error);
    // only a change that has stopped halfway continues with its plan
    if (!this.wasSent || this.error?.code !== "stopped") this.plan = null;
    this.isTouched ||= this.phase === "conflict";
  }
}
