<!-- All problems. -->
<script lang="ts">
  import Notice from "../components/Notice.svelte";
  import Page from "../components/Page.svelte";
  import { alerts, troubleTitle } from "../lib/alerts.svelte";
  import { link } from "../lib/route.svelte";
  import { texts } from "../lib/texts";
  import Current from "./problems/Current.svelte";

  const t = texts.problems;
  const { fresh } = $derived(alerts.overview);
  alerts.overview.follow();
</script>

<Page title={t.title} about={fresh && !fresh.routes.length ? texts.alerts.noRoutes : ""}>
  {#if fresh?.trouble}<Notice kind="error" title={troubleTitle(fresh)} why={fresh.trouble} />{/if}
  <Current />
  {#snippet actions()}<a href={link(["settings"])}>{t.toSettings}</a>{/snippet}
</Page>
