<!-- One line: the number of changes today. It opens their list. -->
<script lang="ts">
  import Dialog from "../../components/Dialog.svelte";
  import Timeline from "../../components/Timeline.svelte";
  import { get } from "../../lib/api";
  import { Question } from "../../lib/question.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";

  /** The agent records a change only when it is over, so the list is read several times after each event. */
  const LATER_MS = 15_000;
  const TIMES = 6;
  const question = new Question(() =>
    get("/cluster/multipath/history", { query: { incidents: true, since: Math.floor(new Date().setHours(0, 0, 0, 0) / 1000) } }),
  );
  const { found } = $derived(question);
  const count = $derived((found?.entries ?? []).reduce((sum, { kind, times }) => sum + (kind === "gap" ? 0 : times), 0));
  let open = $state(false);
  let due = 0;

  $effect(() => {
    void question.ask();
    const timer = setInterval(() => due-- > 0 && question.ask(), LATER_MS);
    return () => clearInterval(timer);
  });
  $effect(() => {
    void status.version;
    due = TIMES;
  });
</script>

<p>
  {#if found}
    <button class="link" type="button" onclick={() => (open = true)}>{texts.history.today(count)}</button>
  {/if}
</p>
{#if found}
  <Dialog bind:open title={texts.history.today(count)}><Timeline {found} /></Dialog>
{/if}

<style>
  p {
    flex: none;
    padding: var(--space-1) var(--space-4);
  }
  /* Keeps the space of the line, so that the table does not move under the pointer. */
  p::before {
    content: "\200b";
  }
</style>
