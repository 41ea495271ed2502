<!-- The page Storage around one of its three lists. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import Page from "../../components/Page.svelte";
  import { link, route } from "../../lib/route.svelte";
  import { texts } from "../../lib/texts";

  let { actions, children }: { actions: Snippet; children: Snippet } = $props();
  const LISTS = { luns: texts.luns.title, guests: texts.guests.title, storage: texts.detail.storages };
  const links = $derived(Object.entries(LISTS).map(([name, title]) => ({ title, href: link([name]), current: route.parts[0] === name })));
</script>

<Page title={texts.nav.storage} tabs={{ label: texts.nav.lists, links }} {actions} {children} />
