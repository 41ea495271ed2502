<!-- The SAN from nodes to arrays: what broke, and what happens without a part. The selected parts are in the address. -->
<script lang="ts">
  import Notice from "../components/Notice.svelte";
  import { get, type Schema } from "../lib/api";
  import { route } from "../lib/route.svelte";
  import { status } from "../lib/status.svelte";
  import { texts } from "../lib/texts";
  import Find from "./fabric/Find.svelte";
  import { Model, type Fabric } from "./fabric/model";
  import Panel from "./fabric/Panel.svelte";
  import Parts from "./fabric/Parts.svelte";
  import Picture from "./fabric/Picture.svelte";
  import Window from "./fabric/Window.svelte";

  const REFRESH_MS = 30_000;
  const t = texts.fabric;
  let fabric = $state.raw<Fabric | null>(null);
  let windows = $state.raw<Schema["MaintenanceWindow"][]>([]);
  let why = $state("");

  const model = $derived.by(() => {
    void status.version;
    return fabric && new Model(fabric, status.causes, status.rows.values(), status.columns, windows.flatMap((each) => each.components));
  });
  const asTable = $derived(route.query.get("view") === "table");
  const chosen = $derived((route.query.get("part") ?? "").split("|").filter((id) => model?.parts.has(id)));

  async function read() {
    try {
      [fabric, why] = [await get("/cluster/multipath/fabric"), ""];
      status.name = fabric.names["cluster"] ?? null;
      windows = await get("/cluster/multipath/maintenance");
    } catch (error) {
      why = error instanceof Error ? error.message : String(error);
    }
  }

  /** Select parts, or take them away if they are selected. With `add`, the others stay. */
  function choose(ids: string[], add: boolean) {
    const all = ids.every((id) => chosen.includes(id));
    const others = add ? chosen.filter((id) => !ids.includes(id)) : [];
    route.set({ part: (all && (add || ids.length === chosen.length) ? others : [...others, ...ids]).join("|") });
  }

  $effect(() => {
    void status.causes;
    void read();
    const timer = setInterval(() => void read(), REFRESH_MS);
    return () => clearInterval(timer);
  });
</script>

<svelte:window onkeydown={(event) => event.key === "Escape" && chosen.length && !document.querySelector("dialog[open]") && route.set({ part: undefined })} />

<div class="bar">
  <h1 class="hidden">{t.title}</h1>
  {#if model}<Find {model} onfind={(id) => route.set({ part: id })} />{/if}
  <span class="views" role="group" aria-label={t.view}>
    <button type="button" aria-pressed={!asTable} onclick={() => route.set({ view: undefined })}>{t.picture}</button>
    <button type="button" aria-pressed={asTable} onclick={() => route.set({ view: "table" })}>{t.table}</button>
  </span>
  {#if fabric}
    <span class="count dim">{t.count(status.columns.size, fabric["host-ports"].length + fabric["array-ports"].length, fabric.connections.length)}</span>
  {/if}
</div>
{#if why}<div class="notice"><Notice kind="error" title={t.failedToRead}>{why}</Notice></div>{/if}
{#if model && fabric && fabric.connections.length === 0}<div class="notice"><Notice>{t.empty}</Notice></div>{/if}
{#each windows as work (work.id)}<Window {work} ondone={read} />{/each}
{#if model}
  <div class="page">
    {#if asTable}<Parts {model} onchoose={(id) => choose([id], false)} />{:else}<Picture {model} {chosen} onchoose={choose} />{/if}
    <Panel {model} {chosen} ondone={read} onchoose={(id) => choose([id], false)} />
  </div>
{/if}

<style>
  .bar {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--space-2) var(--space-3);
    padding: var(--space-2) var(--space-4);
    border-bottom: 1px solid var(--line);
  }
  .views {
    display: inline-flex;
    border: 1px solid var(--line-strong);
    border-radius: var(--radius);
    background: var(--surface);
  }
  .views button {
    min-height: 26px;
    padding: 2px 10px;
    border: 0;
    background: none;
    color: var(--text-dim);
    cursor: pointer;
  }
  .views button[aria-pressed="true"] {
    background: var(--hover);
    color: var(--text);
    font-weight: 500;
  }
  .count {
    margin-left: auto;
  }
  .notice {
    padding: var(--space-2) var(--space-4);
  }
  .page {
    display: grid;
    grid-template-columns: minmax(0, 1fr) 340px;
    min-height: calc(100% - 45px);
  }
  @media (max-width: 900px) {
    .page {
      display: flex;
      flex-direction: column;
    }
    .count {
      display: none;
    }
  }
</style>
