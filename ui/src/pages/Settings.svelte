<!-- Where alerts go, and which problems send none. -->
<script lang="ts">
  import Notice from "../components/Notice.svelte";
  import Page from "../components/Page.svelte";
  import { alerts, troubleTitle } from "../lib/alerts.svelte";
  import { link } from "../lib/route.svelte";
  import { texts } from "../lib/texts";
  import Mutes from "./problems/Mutes.svelte";
  import Alerts from "./settings/Alerts.svelte";

  const { fresh } = $derived(alerts.overview);
  alerts.overview.follow();
</script>

<Page title={texts.alerts.page}>
  {#if fresh?.trouble}<Notice kind="error" title={troubleTitle(fresh)} why={fresh.trouble} />{/if}
  <Alerts />
  <Mutes />
  {#snippet actions()}<a href={link(["start"])}>{texts.start.title}</a>{/snippet}
</Page>
