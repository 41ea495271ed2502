<!-- All problems, and in a second part the routes of their alerts and the mutes. -->
<script lang="ts">
  import Notice from "../components/Notice.svelte";
  import Page from "../components/Page.svelte";
  import { alerts } from "../lib/alerts.svelte";
  import { link, route } from "../lib/route.svelte";
  import { texts } from "../lib/texts";
  import Alerts from "./problems/Alerts.svelte";
  import Current from "./problems/Current.svelte";
  import Mutes from "./problems/Mutes.svelte";

  const t = texts.problems;
  const second = $derived(route.parts[1] === "alerts");
  const { found, why } = $derived(alerts.overview);
  const links = $derived([
    { title: t.parts.current, href: link(["problems"]), current: !second },
    { title: t.parts.alerts, href: link(["problems", "alerts"]), current: second },
  ]);

  $effect(() => alerts.follow());
</script>

<Page title={t.title} tabs={{ label: t.parts.label, links }} about={found && !why && !second && !found.routes.length ? texts.alerts.noRoutes : ""}>
  {#if found?.trouble && !why}<Notice kind="error" title={texts.alerts.trouble}>{found.trouble}</Notice>{/if}
  {#if second}<Alerts /><Mutes />{:else}<Current />{/if}
</Page>
