<!-- All problems, and in a second part the routes of their alerts and the mutes. -->
<script lang="ts">
  import Notice from "../components/Notice.svelte";
  import { alerts } from "../lib/alerts.svelte";
  import { link, route } from "../lib/route.svelte";
  import { texts } from "../lib/texts";
  import Alerts from "./problems/Alerts.svelte";
  import Current from "./problems/Current.svelte";
  import Mutes from "./problems/Mutes.svelte";

  const t = texts.problems;
  const second = $derived(route.parts[1] === "alerts");
  const { found, why } = $derived(alerts.overview);

  $effect(() => alerts.follow());
</script>

<div class="page">
  <header>
    <h1>{t.title}</h1>
    <nav class="page-tabs" aria-label={t.parts.label}>
      <a href={link(["problems"])} aria-current={second ? undefined : "page"}>{t.parts.current}</a>
      <a href={link(["problems", "alerts"])} aria-current={second ? "page" : undefined}>{t.parts.alerts}</a>
    </nav>
    {#if found && !why && !second && !found.routes.length}<span class="dim">{texts.alerts.noRoutes}</span>{/if}
  </header>
  {#if found?.trouble && !why}<Notice kind="error" title={texts.alerts.trouble}>{found.trouble}</Notice>{/if}
  {#if second}<Alerts /><Mutes />{:else}<Current />{/if}
</div>

<style>
  .page {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: var(--space-2);
    max-width: 75rem;
    padding: var(--space-3) var(--space-4);
  }
  header {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--space-1) var(--space-4);
  }
  .page :global(section > header) {
    display: flex;
    align-items: center;
    gap: var(--space-3);
    margin: var(--space-3) 0 var(--space-1);
  }
  @media (max-width: 720px) {
    .page {
      padding: var(--space-2);
    }
  }
</style>
