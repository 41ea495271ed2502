<!-- The path groups of a map, with the meaning of each path state and the steps to repair it. -->
<script lang="ts">
  import type { Schema } from "../lib/api";
  import { portName } from "../lib/names";
  import { texts } from "../lib/texts";
  import { ALL_MEASURES, MEASURES } from "../lib/traffic.svelte";
  import PathMeaning from "./PathMeaning.svelte";

  let {
    map,
    causes,
    wide = false,
    io,
  }: { map: Schema["MapRow"]; causes: Schema["CauseEntry"][]; wide?: boolean; io?: Schema["LunIo"] | undefined } = $props();
  const { nvme, "path-groups": groups } = $derived(map);
  const SIGNS: Record<string, string> = { usable: "✓", standby: "◦", down: "✕" };
  const heads = $derived([
    texts.maps.path,
    texts.maps.state,
    ...(nvme ? [texts.maps.controller, texts.maps.ana] : [texts.maps.checker, texts.maps.kernel]),
    ...(wide && !nvme ? [texts.maps.priority, texts.maps.hctl] : []),
    ...(wide ? [texts.maps.initiator, texts.maps.target] : []),
    ...(io ? Object.values(texts.io.measures) : []),
  ]);
</script>

{#snippet port(id: string | null, name: string | null)}
  {#if name}{name}<br /><span class="dim">{portName(id ?? "")}</span>{:else}{portName(id ?? "")}{/if}
{/snippet}

<!-- svelte-ignore a11y_no_noninteractive_tabindex (it may scroll sideways) -->
<div class="scroll" role="group" aria-label={texts.detail.paths} tabindex="0">
  <table class="plain">
    <thead>
      <tr>
        {#each heads as head (head)}<th scope="col">{head}</th>{/each}
      </tr>
    </thead>
    {#each groups as group, place (place)}
      <tbody>
        <tr class="group">
          <th scope="rowgroup" colspan={heads.length}>
            {#if nvme}
              {texts.maps.namespace(nvme.nsid)}{#if wide}<span>{texts.maps.subsystem(nvme.nqn, nvme.iopolicy)}</span>{/if}
            {:else}
              {texts.maps.group(place + 1)}<span>{group.state}, {texts.maps.priority.toLowerCase()} {group.priority}</span>
            {/if}
          </th>
        </tr>
        {#each group.paths as path (path.path)}
          <tr>
            <th scope="row" class="mono">{path.path}</th>
            <td class={path.state}>
              <span aria-hidden="true">{SIGNS[path.state] ?? "?"}</span>
              {path.state}{path.marginal ? `, ${texts.maps.marginal}` : ""}
            </td>
            <td>{nvme ? path.device : path.checker}</td>
            <td>{nvme ? path.checker : `${path.dm}, ${path.device}`}</td>
            {#if wide && !nvme}
              <td class="number">{path.priority}</td>
              <td class="mono">{path.hctl ?? ""}</td>
            {/if}
            {#if wide}
              <td class="mono">{@render port(path.initiator, path["initiator-name"])}</td>
              <td class="mono">{@render port(path.target, path["target-name"])}</td>
            {/if}
            {#each io ? ALL_MEASURES : [] as measure (measure)}
              {const rates = $derived(io?.paths.find(({ device }) => device === path.path)?.rates)}
              <td class="number">{texts.io.value(measure, rates && MEASURES[measure](rates))}</td>
            {/each}
          </tr>
          {#if path.state !== "usable" || path.remedy}
            <tr class="about">
              <td></td>
              <td colspan={heads.length - 1}>
                <PathMeaning {path} {causes} />
                {#if !wide && path.target}<br /><span class="mono">{@render port(path.target, path["target-name"])}</span>{/if}
              </td>
            </tr>
          {/if}
        {/each}
      </tbody>
    {/each}
  </table>
</div>
{#if nvme?.reconnect.length}
  <p>{texts.maps.reconnect}</p>
  {#each nvme.reconnect as command (command)}<p class="mono">{command}</p>{/each}
{/if}

<style>
  p {
    margin-top: var(--space-2);
    overflow-wrap: anywhere;
  }
  .scroll {
    margin-top: var(--space-2);
    overflow-x: auto;
  }
  :is(th, td):not(.about td) {
    white-space: nowrap;
  }
  .group th {
    padding-top: var(--space-3);
    color: var(--text);
    font-weight: 600;
  }
  .group span {
    margin-left: var(--space-2);
    color: var(--text-dim);
    font-weight: 400;
  }
  tbody th {
    color: var(--text);
  }
  .down {
    color: var(--failed);
    font-weight: 600;
  }
  .standby {
    color: var(--text-dim);
  }
  .usable span {
    color: var(--optimal);
  }
  tr:has(+ .about) > * {
    border-bottom: none;
  }
  .about td {
    padding: 0 var(--space-3) var(--space-2) 0;
    min-width: 14rem;
    color: var(--text-dim);
    overflow-wrap: anywhere;
  }
  .about td:first-child {
    min-width: 0;
  }
</style>
