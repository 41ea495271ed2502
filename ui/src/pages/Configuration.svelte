<!-- The configuration of multipathd. -->
<script lang="ts">
  import Button from "../components/Button.svelte";
  import Notice from "../components/Notice.svelte";
  import { link, route } from "../lib/route.svelte";
  import { status } from "../lib/status.svelte";
  import { texts } from "../lib/texts";
  import { current } from "./configuration/current.svelte";
  import Defaults from "./configuration/Defaults.svelte";
  import Drift from "./configuration/Drift.svelte";
  import { unsaved } from "./configuration/draft.svelte";
  import Lun from "./configuration/Lun.svelte";
  import Luns from "./configuration/Luns.svelte";
  import Overrides from "./configuration/Overrides.svelte";
  import Record from "./configuration/Record.svelte";
  import Roll from "./configuration/Roll.svelte";

  const t = texts.configuration;
  const part = $derived(route.parts[1] ?? "luns");
  const wwid = $derived(part === "luns" ? route.parts[2] : undefined);
  /** The digests of all nodes. A change means that the configuration may have changed. */
  const digests = $derived([...status.columns.values()].map(({ head }) => head.apply?.digest ?? "").join());

  $effect(() => {
    void digests;
    void current.read();
  });
</script>

<svelte:window onbeforeunload={(event) => unsaved() && event.preventDefault()} onfocus={() => current.read()} />

<div class="page">
  <header>
    <h1>{t.title}</h1>
    <nav class="page-tabs" aria-label={t.parts.label}>
      {#each ["luns", "defaults", "overrides", "drift", "history"] as const as name (name)}
        <a href={link(["configuration", name])} aria-current={part === name ? "page" : undefined}>{t.parts[name]}</a>
      {/each}
    </nav>
    <a href={link(["start"])}>{texts.start.title}</a>
    <Button kind="quiet" onclick={() => current.read()}>{texts.maps.refresh}</Button>
  </header>
  {#if current.why}<Notice kind="error" title={t.unread}>{current.why}</Notice>{/if}
  {#each current.index?.problems ?? [] as problem, at (at)}
    <Notice kind="error">{t.problem(problem.line, problem.message)}</Notice>
  {/each}
  {#each current.index?.skipped ?? [] as problem, at (at)}
    <Notice kind="warning">{t.skipped(problem.line, problem.message)}</Notice>
  {/each}
  {#if current.index?.["by-proxmox"]}<div class="proxmox"><Notice kind="info" title={t.byProxmox}>{t.tried}</Notice></div>{/if}
  {#if current.index && current.properties.length}
    {#if status.known && !current.index["by-proxmox"]}<Roll />{/if}
    {#if part === "defaults"}<Defaults />{:else if part === "overrides"}<Overrides />{:else if part === "drift"}<Drift />{:else if part === "history"}<Record />{:else if wwid !== undefined}{#key wwid}<Lun {wwid} />{/key}{:else}<Luns />{/if}
  {:else if !current.why}
    <p class="dim">{texts.loading}</p>
  {/if}
</div>

<style>
  .page {
    max-width: 75rem;
    padding: var(--space-3) var(--space-4) 0;
  }
  header {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--space-1) var(--space-4);
    margin-bottom: var(--space-2);
  }
  .proxmox {
    margin-bottom: var(--space-3);
  }
  @media (max-width: 720px) {
    .page {
      padding: var(--space-2);
    }
  }
</style>
