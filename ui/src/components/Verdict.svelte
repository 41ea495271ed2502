<!-- The number of problems, on every page. A click lists them. -->
<script lang="ts">
  import { isWindow } from "../lib/health.svelte";
  import { link } from "../lib/route.svelte";
  import { signOf, status } from "../lib/status.svelte";
  import { texts } from "../lib/texts";
  import Button from "./Button.svelte";
  import Dialog from "./Dialog.svelte";
  import Glyph from "./Glyph.svelte";
  import Harm from "./problems/Harm.svelte";
  import LiveList from "./problems/LiveList.svelte";

  const t = texts.problems;
  let open = $state(false);
  const worst = $derived(status.counted[0]);
</script>

<svelte:window onhashchange={() => (open = false)} />

{#if status.problems.some(isWindow)}
  <a class="signed window" href={link(["fabric"])}><Glyph state="maintenance" />{texts.maintenance.title}</a>
{/if}
{#if worst}
  <Button kind="quiet" onclick={() => (open = true)}><Glyph state={signOf(worst)} /> {status.summary}</Button>
{/if}
{#if open}
  <Dialog bind:open title={status.summary || t.title}>
    <Harm problems={status.counted}>{#snippet list(problems)}<LiveList {problems} label={t.title} />{/snippet}</Harm>
    {#snippet actions()}
      <a class="all" href={link(["problems"])} onclick={() => (open = false)}>{t.all}</a>
      <Button onclick={() => (open = false)}>{texts.close}</Button>
    {/snippet}
  </Dialog>
{/if}

<style>
  .window {
    padding: 3px var(--space-3);
    border-radius: 12px;
    background: var(--accent-soft);
    font-weight: 500;
    text-decoration: none;
  }
  .all {
    align-self: center;
    margin-right: auto;
  }
</style>
