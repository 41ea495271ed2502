<!-- All LUNs, one of them, or the job that adds one. -->
<script lang="ts">
  import Button from "../components/Button.svelte";
  import Page from "../components/Page.svelte";
  import { link, route } from "../lib/route.svelte";
  import { status } from "../lib/status.svelte";
  import { texts } from "../lib/texts";
  import { current } from "./configuration/current.svelte";
  import Reader from "./configuration/Reader.svelte";
  import Add from "./luns/Add.svelte";
  import List from "./luns/List.svelte";
  import Lun from "./luns/Lun.svelte";
  import Frame from "./storage/Frame.svelte";

  const t = texts.luns;
  const part = $derived(route.parts[1]);
  const lack = $derived(current.lack());
</script>

{#if part === "add"}
  <Page title={t.add.title}>
    {#snippet actions()}<a href={link(["luns"])}>{t.all}</a>{/snippet}
    <Reader />
    {#if status.known && current.index}<Add />{:else if !current.why}<p class="dim">{texts.loading}</p>{/if}
  </Page>
{:else if part}
  {#key part}<Lun wwid={part} />{/key}
{:else}
  <Frame>
    {#snippet actions()}
      <Button kind="primary" disabled={!!lack} title={lack} onclick={() => (location.hash = link(["luns", "add"]))}>{t.add.open}</Button>
    {/snippet}
    <Reader />
    {#if status.known}<List />{:else if !current.why}<p class="dim">{texts.loading}</p>{/if}
  </Frame>
{/if}
