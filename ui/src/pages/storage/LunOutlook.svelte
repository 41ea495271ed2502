<!-- The effects of a LUN task on each node, and what prevents it. -->
<script lang="ts">
  import Notice from "../../components/Notice.svelte";
  import { bytes } from "../../lib/format";
  import { texts } from "../../lib/texts";
  import type { Outlook } from "./lun";

  let { outlook }: { outlook: Outlook } = $props();
  const t = texts.storage.lun;
  const all = texts.storage;
  const silent = $derived(Object.entries(outlook["cannot-tell"]));
</script>

<!-- svelte-ignore a11y_no_noninteractive_tabindex (it may scroll sideways) -->
<div class="scroll" role="region" aria-label={t.found} tabindex="0">
  <table class="plain">
    <thead>
      <tr><th scope="col">{t.node}</th><th scope="col">{t.map}</th><th scope="col">{all.size}</th><th scope="col">{t.paths}</th><th scope="col">{t.usedBy}</th></tr>
    </thead>
    <tbody>
      {#each Object.entries(outlook.nodes) as [node, use] (node)}
        <tr>
          <th scope="row">{node}</th>
          <td class="mono">{use.device ?? t.noMap}</td>
          {#if use.device === null}
            <td></td><td></td>
          {:else}
            <td>{bytes(use.size ?? null) || all.sizeUnknown}</td>
            <td>{use.usable ?? all.cannotTell}/{use.paths?.length ?? 0}</td>
          {/if}
          <td>{#each use.holders ?? [] as holder, at (at)}<div>{holder.kind} {holder.name}</div>{:else}<span class="dim">{t.unused}</span>{/each}</td>
        </tr>
      {/each}
      {#each silent as [node, why] (node)}
        <tr><th scope="row">{node}</th><td colspan="4">{all.cannotTell}: {why}</td></tr>
      {/each}
    </tbody>
  </table>
</div>
{#each outlook.warnings ?? [] as warning, at (at)}<Notice kind="warning">{warning}</Notice>{/each}
{#if outlook.storages.length}<p>{t.below(outlook.storages.join(", "))}</p>{/if}
{#if outlook.steps.length}
  <div>
    <h3>{all.willHappen}</h3>
    <ol>{#each outlook.steps as step, at (at)}<li>{t.step(step.node, step.what)}</li>{/each}</ol>
  </div>
{/if}
{#if outlook.against.length}
  <Notice kind="warning" title={t.against}>
    {#each outlook.against as reason, at (at)}<p>{reason}</p>{/each}
  </Notice>
{/if}

<style>
  .scroll {
    overflow-x: auto;
  }
  ol {
    margin: var(--space-1) 0 0;
    padding-left: var(--space-6);
  }
  th,
  td:not(:last-child) {
    white-space: nowrap;
  }
  /* long texts can break anywhere */
  td:last-child {
    min-width: 12rem;
  }
  tbody th[scope] {
    color: var(--text);
  }
</style>
