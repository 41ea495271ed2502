<!-- Whether the alert of a problem was sent, and the state of the routes that take it. -->
<script lang="ts">
  import { alerts, alertsOf, PROXMOX, resultOf, troubleTitle } from "../../lib/alerts.svelte";
  import { link } from "../../lib/route.svelte";
  import { status, type Problem } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";

  let { problem }: { problem: Problem } = $props();
  const t = texts.problems.alert;

  const { found, doubt: why } = $derived(alerts.overview);
  const own = $derived(alertsOf(problem, found?.alerts ?? []));
  const states = $derived(new Set(own.map(({ state }) => state)));
  /** The routes that got the alert, or else those that will get it. */
  const routes = $derived(
    (found?.routes ?? []).filter((each) =>
      states.has("reported") ? own.some(({ to }) => to.includes(each.name)) : problem.severity === "error" || !each["only-errors"],
    ),
  );
  const isSilent = $derived(problem.advice || problem.severity === "info");
  const state = $derived.by(() => {
    if (problem.mute) return t.muted;
    if (why || !found) return why ? t.unknown(why) : texts.loading;
    if (found.trouble) return `${troubleTitle(found)} ${found.trouble}`;
    if (!routes.length) return t.noRoute;
    if (!states.has("reported")) return states.size ? t.waiting : status.examination?.problems.includes(problem) ? t.unseen : t.none;
    if (states.has("waiting")) return t.partly;
    if (routes.some(({ waiting, lost }) => waiting || lost)) return t.undelivered;
    return routes.every(({ target }) => target === PROXMOX) ? t.handedOver : t.sent;
  });

  alerts.overview.follow({ when: () => !isSilent });
</script>

{#if isSilent}
  {t.never}
{:else}
  {state}
  {#if !problem.mute && !why}
    {#each routes as route (route.name)}
      <p>{t.route} <a href={link(["settings"])}>{route.name}</a>: {resultOf(route)}</p>
    {/each}
  {/if}
{/if}
