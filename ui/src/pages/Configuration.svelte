<!-- The configuration of multipathd. -->
<script lang="ts">
  import Button from "../components/Button.svelte";
  import Notice from "../components/Notice.svelte";
  import Page from "../components/Page.svelte";
  import { link, route } from "../lib/route.svelte";
  import { status } from "../lib/status.svelte";
  import { texts } from "../lib/texts";
  import { current } from "./configuration/current.svelte";
  import Defaults from "./configuration/Defaults.svelte";
  import Drift from "./configuration/Drift.svelte";
  import Import from "./configuration/Import.svelte";
  import Overrides from "./configuration/Overrides.svelte";
  import Reader from "./configuration/Reader.svelte";
  import Record from "./configuration/Record.svelte";
  import Roll from "./configuration/Roll.svelte";

  const t = texts.configuration;
  const part = $derived(route.parts[1] ?? "defaults");
  const PARTS = ["defaults", "overrides", "drift", "history", "import"] as const;
  const links = $derived(PARTS.map((name) => ({ title: t.parts[name], href: link(["configuration", name]), current: part === name })));
  /** With LUNs and no configuration, the import is the one step. */
  const offersOnlyImport = $derived(current.isUnmanaged && !route.query.has("by-hand") && (!status.known || status.rows.size > 0));
</script>

<Page title={t.title} tabs={{ label: t.parts.label, links }}>
  {#snippet actions()}
    <a href={link(["start"])}>{texts.start.title}</a>
    <Button onclick={() => current.read()}>{texts.maps.refresh}</Button>
  {/snippet}
  <Reader />
  {#if current.index?.["by-proxmox"]}<Notice kind="info" title={t.byProxmox}>{t.tried}</Notice>{/if}
  {#if current.index && current.properties.length}
    {#if status.known && !current.index["by-proxmox"]}<Roll />{/if}
    <Import isChosen={part === "import"} />
    {#if part === "overrides"}<div class="card"><Overrides /></div>
    {:else if part === "drift"}<Drift />
    {:else if part === "history"}<div class="card"><Record /></div>
    {:else if part !== "import" && (route.parts[1] || !offersOnlyImport)}<Defaults />{/if}
  {:else if !current.why}
    <p class="dim">{texts.loading}</p>
  {/if}
</Page>

<style>
  .card {
    padding: var(--space-3) var(--gutter);
  }
</style>
