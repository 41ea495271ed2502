<!-- Keeps the configuration current for a page that edits it, and shows its errors. -->
<script lang="ts">
  import { untrack } from "svelte";
  import Notice from "../../components/Notice.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import { current } from "./current.svelte";
  import { unsaved } from "./draft.svelte";

  const t = texts.configuration;
  /** The digests of all nodes. A change means that the configuration may have changed. */
  const digests = $derived([...status.columns.values()].map(({ head }) => head.apply?.digest ?? "").join());

  /** The last read began before the first status, whose digests are no change. */
  let wasEarly = false;
  $effect(() => {
    void digests;
    if (!wasEarly || untrack(() => current.why)) void current.read();
    wasEarly = !status.known;
  });
</script>

<svelte:window onbeforeunload={(event) => unsaved() && event.preventDefault()} onfocus={() => current.read()} />

{#if current.why}<Notice kind="error" title={t.unread}>{current.why}</Notice>{/if}
{#each current.index?.problems ?? [] as problem, at (at)}
  <Notice kind="error">{t.problem(problem.line, problem.message)}</Notice>
{/each}
{#each current.index?.skipped ?? [] as problem, at (at)}
  <Notice kind="warning">{t.skipped(problem.line, problem.message)}</Notice>
{/each}
