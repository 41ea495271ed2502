<!-- The dialog that acknowledges a problem, or decommissions what is gone. -->
<script lang="ts">
  import { wish } from "../../lib/api";
  import { Change } from "../../lib/change.svelte";
  import { changed, WORK_OUTAGE, type Action } from "../../lib/problems.svelte";
  import type { Problem } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import ChangeDialog from "../change/ChangeDialog.svelte";
  import Input from "../Input.svelte";
  import Notice from "../Notice.svelte";
  import AcceptAction from "./AcceptAction.svelte";

  let { problem, onclose }: { problem: Problem; onclose: () => void } = $props();
  const t = texts.problems.accept;
  let reason = $state("");
  let action = $state<Action>("acknowledge");
  let day = $state("");

  /** The end of the chosen day in local time. */
  const until = $derived(day && action === "acknowledge" ? new Date(`${day}T23:59:00`).getTime() / 1000 : null);
  const today = new Date(Date.now() - new Date().getTimezoneOffset() * 60_000).toISOString().slice(0, 10);
  const choices = $derived({ acknowledge: t.acknowledge, decommission: problem.code === WORK_OUTAGE ? t.clear : t.decommission });
  const change = new Change(() => wish("post", "/cluster/multipath/problems/accept", { id: problem.id, action, until }), {
    also: () => ({ reason: reason.trim() }),
  });
  const { previewed, errors } = $derived(change);

  function closed(isTouched: boolean) {
    if (isTouched) changed();
    onclose();
  }
</script>

<ChangeDialog
  {change}
  draft={[problem.id, () => ({ reason, day }), (kept) => ({ reason, day } = kept)]}
  title={problem.title}
  verb={choices[action].verb}
  onsaved={({ done }) => !done}
  onclose={closed}
>
  {#if previewed?.["can-decommission"] || action === "decommission"}<AcceptAction {choices} bind:action />{/if}
  {#snippet below()}
    {#if action === "acknowledge"}
      <Input
        label={t.until}
        hint={previewed?.["needs-date"] ? t.needsDate : t.optionalDate}
        error={errors["until"]}
        type="date"
        min={today}
        max="9999-01-01"
        bind:value={day}
        required={Boolean(previewed?.["needs-date"])}
      />
    {/if}
    <Input
      label={texts.problems.mutes.reason}
      hint={texts.problems.mutes.reasonHint}
      error={errors["reason"]}
      bind:value={reason}
      maxlength={400}
    />
  {/snippet}
  {#snippet result({ done, steps })}
    {#if !done}<Notice kind="warning" title={t.remains}>
        <ol>
          {#each steps as step, at (at)}<li>{step}</li>{/each}
        </ol>
      </Notice>{/if}
  {/snippet}
</ChangeDialog>

<style>
  ol {
    margin: var(--space-1) 0 0;
    padding-left: var(--space-6);
  }
</style>
