<!-- The current alerts, and the routes that they take. -->
<script lang="ts">
  import Button from "../components/Button.svelte";
  import Notice from "../components/Notice.svelte";
  import { get } from "../lib/api";
  import { Question } from "../lib/question.svelte";
  import { link } from "../lib/route.svelte";
  import { session } from "../lib/session.svelte";
  import { texts } from "../lib/texts";
  import AddRoute from "./alerts/AddRoute.svelte";
  import Alert from "./alerts/Alert.svelte";
  import Routes from "./alerts/Routes.svelte";

  const t = texts.alerts;
  /** Alerts begin and end while the page is open. */
  const AGAIN_MS = 5000;
  const overview = new Question(() => get("/cluster/multipath/alerts"));
  let adding = $state(false);

  const may = $derived(session.may("admin"));
  const found = $derived(overview.found);

  $effect(() => {
    void overview.ask();
    const timer = setInterval(() => void overview.ask(), AGAIN_MS);
    return () => clearInterval(timer);
  });
</script>

<div class="page">
  <h1>{t.title}</h1>
  {#if overview.why}<Notice kind="error" title={t.failed}>{overview.why}</Notice>{/if}
  {#if found}
    {#if found.trouble}<Notice kind="error" title={t.trouble}>{found.trouble}</Notice>{/if}
    {#if !found.routes.length}<Notice kind="warning" title={t.noRoutes}>{may ? t.addOne : t.askAdmin}</Notice>{/if}
    {#if found.rollout}<Notice>{texts.problems.rollout(found.rollout)}</Notice>{/if}
    {#if found.alerts.length}
      <ul aria-label={t.list}>
        {#each found.alerts as alert (alert.id)}<Alert {alert} />{/each}
      </ul>
      <p><a href={link(["doctor"])}>{texts.problems.mute}</a></p>
    {:else}
      <p class="dim">{found.trouble ? t.noneKnown : t.none}</p>
    {/if}
    <header>
      <h2>{t.routes}</h2>
      {#if may}<Button onclick={() => (adding = true)}>{t.add.open}</Button>{/if}
    </header>
    {#if found.routes.length}<Routes routes={found.routes} {may} onchange={overview.ask} />{/if}
  {:else if !overview.why}
    <p class="dim">{texts.loading}</p>
  {/if}
</div>
{#if adding}<AddRoute onclose={() => ((adding = false), void overview.ask())} />{/if}

<style>
  .page {
    display: grid;
    gap: var(--space-2);
    max-width: 75rem;
    padding: var(--space-3) var(--space-4);
  }
  header {
    display: flex;
    align-items: center;
    gap: var(--space-3);
    margin-top: var(--space-3);
  }
  ul {
    display: grid;
    gap: var(--space-2);
    list-style: none;
  }
  @media (max-width: 720px) {
    .page {
      padding: var(--space-2);
    }
  }
</style>
