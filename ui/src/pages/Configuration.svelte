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
  import { unsaved } from "./configuration/draft.svelte";
  import Drift from "./configuration/Drift.svelte";
  import Import from "./configuration/Import.svelte";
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
  const PARTS = ["luns", "defaults", "overrides", "drift", "history"] as const;
  const links = $derived(PARTS.map((name) => ({ title: t.parts[name], href: link(["configuration", name]), current: part === name })));
  /** With LUNs and no configuration, the import is the one step. */
  const offersOnlyImport = $derived(current.isUnmanaged && !route.query.has("by-hand") && (!status.known || status.rows.size > 0));

  $effect(() => {
    void digests;
    void current.read();
  });
</script>

<svelte:window onbeforeunload={(event) => unsaved() && event.preventDefault()} onfocus={() => current.read()} />

<Page title={t.title} tabs={{ label: t.parts.label, links }}>
  {#snippet actions()}
    <a href={link(["start"])}>{texts.start.title}</a>
    <Button onclick={() => current.read()}>{texts.maps.refresh}</Button>
  {/snippet}
  {#if current.why}<Notice kind="error" title={t.unread}>{current.why}</Notice>{/if}
  {#each current.index?.problems ?? [] as problem, at (at)}
    <Notice kind="error">{t.problem(problem.line, problem.message)}</Notice>
  {/each}
  {#each current.index?.skipped ?? [] as problem, at (at)}
    <Notice kind="warning">{t.skipped(problem.line, problem.message)}</Notice>
  {/each}
  {#if current.index?.["by-proxmox"]}<Notice kind="info" title={t.byProxmox}>{t.tried}</Notice>{/if}
  {#if current.index && current.properties.length}
    {#if status.known && !current.index["by-proxmox"]}<Roll />{/if}
    <Import />
    {#if part === "defaults"}<div class="card"><Defaults /></div>
    {:else if part === "overrides"}<div class="card"><Overrides /></div>
    {:else if part === "drift"}<Drift />
    {:else if part === "history"}<div class="card"><Record /></div>
    {:else if wwid !== undefined}<div class="card">{#key wwid}<Lun {wwid} />{/key}</div>
    {:else if !offersOnlyImport}<Luns />{/if}
  {:else if !current.why}
    <p class="dim">{texts.loading}</p>
  {/if}
</Page>

<style>
  .card {
    padding: var(--space-3) var(--gutter);
  }
</style>
