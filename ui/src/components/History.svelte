<!-- The changes of the last week of a LUN, a node or a part of the SAN. They are read when the list opens. -->
<script lang="ts">
  import { get } from "../lib/api";
  import { Question } from "../lib/question.svelte";
  import { texts } from "../lib/texts";
  import Notice from "./Notice.svelte";
  import Timeline from "./Timeline.svelte";

  let { of }: { of: { lun?: string; node?: string; cause?: string } } = $props();
  const WEEK_SECONDS = 7 * 86_400;
  const question = new Question(() =>
    get("/cluster/multipath/history", { query: { ...of, incidents: true, since: Math.floor(Date.now() / 1000) - WEEK_SECONDS } }),
  );
  const { found, why } = $derived(question);
</script>

<details ontoggle={(event) => event.currentTarget.open && question.ask()}>
  <summary>{texts.history.week}</summary>
  {#if why}<Notice kind="error" title={texts.history.unread}>{why}</Notice>{/if}
  {#if found}<Timeline {found} />{:else if !why}<p class="dim">{texts.loading}</p>{/if}
</details>

<style>
  details {
    margin: var(--space-3) 0;
  }
  summary {
    cursor: pointer;
    font-weight: 600;
  }
</style>
