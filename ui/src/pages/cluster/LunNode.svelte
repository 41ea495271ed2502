<!-- A LUN on one of all nodes: its state, its users, and the ports of each path. -->
<script lang="ts">
  import StateWord from "../../components/StateWord.svelte";
  import type { Schema } from "../../lib/api";
  import { link, route } from "../../lib/route.svelte";
  import { texts } from "../../lib/texts";
  import { shortened } from "../fabric/model";

  type Here = Schema["LunStatus"]["nodes"][number];
  /** `names`: those that admins gave to parts, by id. */
  let { wwid, here, names }: { wwid: string; here: Here; names: Record<string, string> } = $props();
  const t = texts.detail;
  const SIGNS: Record<string, string> = { usable: "✓", standby: "◦", down: "✕", unknown: "?" };
  const { node, state, flags, paths } = $derived(here);
  const named = (id: string) => names[id] ?? id.replace(/^controller:.*\/|^\w+:/, "");
</script>

{#snippet port(part: string, id: string, name: string | null)}
  <td><a href={link(["fabric"], { part })} title={id} class:mono={!name}>{name ?? shortened(id)}</a></td>
{/snippet}

<div role="group" aria-label={node}>
  <header>
    <h3><a href={link(["cluster"], { ...Object.fromEntries(route.query), lun: wwid, node })}>{node}</a></h3>
    <StateWord {state} />
    {#if state !== "unknown" && here["paths-total"] !== null}<span class="number">{here["paths-active"]}/{here["paths-total"]}</span>{/if}
  </header>
  {#if state !== "optimal" || flags.length}<p>{here.reason}</p>{/if}
  <p><span class="dim">{texts.problems.terms.users}</span> {t.users(here.users.map(({ kind, name }) => (t.userKinds[kind] ?? "") + name), Boolean(here["users-known"]))}</p>
  {#if paths.length}
    <table class="plain" aria-label={t.pathsOn(node)}>
      <thead><tr>{#each t.pathHeads as head (head)}<th scope="col">{head}</th>{/each}</tr></thead>
      <tbody>
        {#each paths as path, place (place)}
          <tr>
            <td class={path.state}>
              <span aria-hidden="true">{SIGNS[path.state] ?? "▲"}</span>{"\u00a0"}{t.pathStates[path.state] ?? path.state}{#if path.maintenance !== null}, {texts.maintenance.held}{/if}
            </td>
            {@render port(path["host-port"], path.initiator, path["initiator-name"])}
            <td>{(path.switches.length ? path.switches : [path.fabric]).map(named).join(", ")}</td>
            {@render port(path["array-port"], path.target, path["target-name"])}
            <td>{path.controller ? named(path.controller) : "–"}</td>
          </tr>
        {/each}
      </tbody>
    </table>
  {/if}
</div>

<style>
  div {
    margin-top: var(--space-3);
  }
  header {
    display: flex;
    align-items: center;
    gap: var(--space-2);
  }
  h3 {
    margin-right: auto;
  }
  table {
    font-size: var(--text-s);
  }
  table.plain :is(th, td) {
    padding: 4px var(--space-2) 4px 0;
  }
  th,
  td:first-child {
    overflow-wrap: normal;
  }
  .down {
    color: var(--failed);
    font-weight: 600;
  }
  .unsteady,
  .returning {
    color: var(--degraded);
  }
  .usable span {
    color: var(--optimal);
  }
</style>
