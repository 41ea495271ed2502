<!-- The dialog of every change: its form, the server's plan for what the form says, and the consent to that plan. -->
<script lang="ts" generics="T, D">
  import { untrack, type Snippet } from "svelte";
  import { changes, objections, type Change } from "../../lib/change.svelte";
  import { texts } from "../../lib/texts";
  import Button from "../Button.svelte";
  import Dialog from "../Dialog.svelte";
  import Notice from "../Notice.svelte";
  import Consent from "./Consent.svelte";
  import { keep, type Kept } from "./keep.svelte";
  import Outcome from "./Outcome.svelte";
  import PlanText from "./PlanText.svelte";

  interface Props {
    change: Change<T>;
    title: string;
    /** The label of the button that sends. */
    verb: string;
    kind?: "primary" | "danger";
    /** Whether the form has what it needs besides the plan. */
    ready?: boolean;
    /** A text that changes with the state on which the plan depends. */
    basis?: string;
    draft?: Kept<D>;
    /** Runs if the user is still on the page. Returns true to keep the dialog open with the `result`. */
    onsaved?: (data: T) => unknown;
    /** `isTouched`: something may have changed, also by others. */
    onclose: (isTouched: boolean) => void;
    /** The form above the plan, and what follows the plan. */
    children?: Snippet;
    below?: Snippet;
    result?: Snippet<[T]>;
  }
  let {
    change,
    title,
    verb,
    kind = "primary",
    ready = true,
    basis = "",
    draft,
    onsaved,
    onclose,
    children,
    below,
    result,
  }: Props = $props();
  const t = texts.change;
  const TYPING_MS = 300;
  const form = $props.id();
  const own = untrack(() => change);
  const forget = untrack(() => keep(draft));
  let open = $state(true);
  const { phase, plan, isPending } = $derived(own);
  const isBusy = $derived(isPending || phase === "previewing");
  const isOver = $derived(phase === "saved");
  const isRefused = $derived(!isOver && objections(plan).length > 0);
  const isStuck = $derived(phase === "unknown" || (!own.options.quick && (own.error !== null || (!plan && own.previewed !== null))));
  const wished = $derived(own.key + basis);
  let [pause, name, page, plannedKey] = [0, untrack(() => title), "", ""];
  let timer: ReturnType<typeof setTimeout> | undefined;

  untrack(() => (changes.dismiss(own), own.isPending || own.reset()));
  $effect(() => (void wished, untrack(() => void (phase === "unknown" || own.hasFailed || replan()))));
  $effect(() => void (open || untrack(closed)));
  $effect(() => leave);

  function replan() {
    if (isPending || isOver) return;
    clearTimeout(timer);
    plannedKey = own.key;
    own.reset(!own.options.quick && own.wish() ? "previewing" : "editing");
    if (phase === "previewing") [timer, pause] = [setTimeout(() => own.preview(), pause), TYPING_MS];
  }

  function closed() {
    if (!isPending && phase !== "unknown") forget();
    onclose(own.isTouched || Boolean(plan?.["no-change"]));
  }

  function leave() {
    clearTimeout(timer);
    if (own.isPending) changes.left = [...changes.left, { title: name, action: own }];
    // a quick change would be sent after its preview
    else if (own.phase === "previewing") own.reset();
  }

  async function send(request: () => Promise<void>) {
    const saved = onsaved;
    [name, page] = [title, location.hash];
    await request();
    if (own.phase !== "saved") return;
    forget();
    if (page !== location.hash || !changes.isSignedIn) return;
    const stays = (own.error?.code !== "unwatched" && (await saved?.(own.result as T)) === true) || own.error !== null;
    // the change itself can have removed its dialog from the page
    if (open && !stays) (changes.dismiss(own), (open = false));
  }
</script>

<Dialog bind:open {title}>
  <form
    id={form}
    onsubmit={(event) => (event.preventDefault(), ready && (own.key === plannedKey ? send(() => own.submit()) : replan()))}
    oninput={(event) => event instanceof InputEvent && own.error && replan()}
    onchange={() => own.hasFailed && own.key !== plannedKey && replan()}
    data-phase={phase}
    aria-busy={isBusy}
    inert={phase === "sending"}
  >
    {#if isOver && !own.error && result}
      {@render result(own.result as T)}
    {:else}
      {#if !isOver}{@render children?.()}{/if}
      {#if own.isReplanned}<Notice kind="warning">{t.replanned}</Notice>{/if}
      <Outcome action={own} />
      {#if !isOver}
        {#if plan}<PlanText {plan} isStale={phase === "previewing"} />{/if}
        {@render below?.()}
      {/if}
    {/if}
  </form>
  {#snippet actions()}
    <Consent change={own} {isBusy} {isRefused} />
    <Button onclick={() => (open = false)}>{isPending || isOver || phase === "unknown" ? texts.close : texts.cancel}</Button>
    {#if !isBusy && !isOver && (isRefused || isStuck)}
      <Button onclick={() => (phase === "unknown" ? send(() => own.recheck()) : own.preview())}>{t.again}</Button>
    {/if}
    {#if !isOver}
      <Button kind={isRefused ? "danger" : kind} type="submit" {form} disabled={!ready || !own.isReady}>{isPending ? t.busy : verb}</Button>
    {/if}
  {/snippet}
</Dialog>

<style>
  form {
    overflow-wrap: anywhere;
  }
</style>
