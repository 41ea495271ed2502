<!-- All LUNs, one of them with its performance or settings, or the job that adds one. -->
<script lang="ts">
  import Button from "../components/Button.svelte";
  import Page from "../components/Page.svelte";
  import { link, lunLink, route } from "../lib/route.svelte";
  import { status } from "../lib/status.svelte";
  import { texts } from "../lib/texts";
  import { current } from "./configuration/current.svelte";
  import Reader from "./configuration/Reader.svelte";
  import Add from "./luns/Add.svelte";
  import List from "./luns/List.svelte";
  import Lun from "./luns/Lun.svelte";
  import Performance from "./luns/Performance.svelte";

  const t = texts.luns;
  const part = $derived(route.parts[1]);
  const lack = $derived(current.lack());
  /** Only a LUN with a map has I/O. */
  const hasMap = $derived(Boolean(part && status.rows.has(part)));
  const showsPerformance = $derived(hasMap && route.parts[2] === "performance");
  const linksOf = (wwid: string) => [
    { title: texts.load.tab, href: lunLink(wwid), current: showsPerformance },
    { title: texts.detail.settings, href: link(["luns", wwid]), current: !showsPerformance },
  ];
</script>

<Page title={part === "add" ? t.add.title : t.title} tabs={part && hasMap ? { label: t.tabs, links: linksOf(part) } : undefined}>
  {#snippet actions()}
    {#if part}<a href={link(["luns"])}>{texts.configuration.lun.back}</a>
    {:else}<Button kind="primary" disabled={!!lack} title={lack} onclick={() => (location.hash = link(["luns", "add"]))}>{t.add.open}</Button>{/if}
  {/snippet}
  <Reader />
  {#if part && showsPerformance}
    {#key part}<Performance wwid={part} />{/key}
  {:else if !status.known || (part && !current.index)}
    {#if !current.why}<p class="dim">{texts.loading}</p>{/if}
  {:else if part === "add"}<Add />
  {:else if part}{#key part}<Lun wwid={part} />{/key}
  {:else}<List />{/if}
</Page>
