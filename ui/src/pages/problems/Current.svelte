<!-- The harm, then problems, advice, what is accepted or muted, and what is not examined. The address has the filters. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import Notice from "../../components/Notice.svelte";
  import Harm from "../../components/problems/Harm.svelte";
  import LiveList from "../../components/problems/LiveList.svelte";
  import { alerts, resultOf } from "../../lib/alerts.svelte";
  import { feed } from "../../lib/feed.svelte";
  import { range, time } from "../../lib/format";
  import { doctor } from "../../lib/problems.svelte";
  import { link, route } from "../../lib/route.svelte";
  import { status, type Problem } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import { finder } from "../../lib/typed";

  const t = texts.problems;
  const SEVERITIES = ["error", "warning", "info"] as const;
  const severity = $derived(SEVERITIES.find((each) => each === route.query.get("severity")));
  const node = $derived(route.query.get("node") ?? "");
  const text = $derived(route.query.get("text") ?? "");
  const isFiltered = $derived(Boolean(severity || node || text.trim()));
  const nodes = $derived([...new Set([...status.columns.keys(), ...(node ? [node] : [])])]);
  const isOn = (of: readonly string[]) => !node || !of.length || of.includes(node);

  const counted = $derived(status.counted.filter(matches));
  const others = $derived(status.all.filter(matches));
  const sections = $derived([
    [t.infos, others.filter((each) => !each.mute && !each.advice && each.severity === "info")],
    [t.advice, others.filter((each) => !each.mute && each.advice)],
    [t.muted, others.filter((each) => each.mute)],
  ] as const);
  const unexamined = $derived(status.gaps.filter((each) => isOn(each.nodes)));
  const failing = $derived(alerts.overview.found?.routes.filter((each) => each.failing !== null) ?? []);

  /** Without a problem to show, claim no more than is known. */
  const verdict = $derived.by(() => {
    if (feed.state === "lost") return t.lost;
    if (!status.known) return texts.loading;
    if (status.counted.length) return isFiltered ? t.shown(counted.length, status.counted.length) : t.count(counted.length);
    const unknown = [...status.columns.values()].filter(({ head }) => head.state === "unknown" || !head["maps-known"]);
    const [names, daemon] = [range(unknown.map((each) => each.node)), unknown[0]?.head.daemon];
    if (daemon && unknown.every((each) => each.lacksDaemon && each.head.daemon === daemon)) return texts.node.daemonOn(texts.node.daemon[daemon]!, names);
    if (unknown.length) return t.unknown(names);
    if (!status.columns.size) return texts.configuration.drift.none;
    return status.all.some((each) => each.mute && !each.advice) ? t.onlyMuted : status.gaps.length ? t.noneExamined : t.none;
  });

  function matches(problem: Problem): boolean {
    if ((severity && problem.severity !== severity) || !isOn(problem.nodes)) return false;
    if (!text) return true;
    const luns = problem.cells.flatMap((each) => each.luns).flatMap((wwid) => [wwid, status.rows.get(wwid)?.name]);
    const { code, subject, title, detail, seen } = problem;
    return finder(text)([problem["short-id"], code, subject, title, detail, seen, ...problem.nodes, ...luns].join(" "));
  }
</script>

<div class="filters">
  <input type="search" value={text} placeholder={t.search} aria-label={t.search} oninput={(event) => route.set({ text: event.currentTarget.value })} />
  <select aria-label={t.node} value={node} onchange={(event) => route.set({ node: event.currentTarget.value })}>
    <option value="">{t.anyNode}</option>
    {#each nodes as name (name)}<option>{name}</option>{/each}
  </select>
  <select aria-label={t.severity} value={severity ?? ""} onchange={(event) => route.set({ severity: event.currentTarget.value })}>
    <option value="">{t.anySeverity}</option>
    {#each SEVERITIES as each (each)}<option>{each}</option>{/each}
  </select>
  {#if node}<a href={link(["nodes", node])}>{texts.maps.title(node)}</a>{/if}
  <span class="examine">
    <span class="dim" role="status">{status.examination ? t.examined(status.examination.nodes, time(status.examination.time)) : ""}</span>
    <Button disabled={doctor.asking || !status.known} onclick={doctor.ask}>{doctor.asking ? t.examining : t.examine}</Button>
  </span>
</div>
{#if doctor.why}<Notice kind="error" title={t.failed}>{doctor.why}</Notice>{/if}
<section>
  <header aria-live="polite"><h2>{verdict}</h2></header>
  <Harm harm={isFiltered ? [] : status.harm} problems={counted}><LiveList problems={counted} label={t.title} /></Harm>
</section>
{#each failing as each (each.name)}<Notice kind="warning" title={`${t.alert.route} ${each.name}:`}>{resultOf(each)}</Notice>{/each}
{#each sections as [label, problems] (label)}
  {#if problems.length}
    <section>
      <header><h2>{label}</h2></header>
      <LiveList {problems} {label} />
    </section>
  {/if}
{/each}
{#if unexamined.length}
  <section>
    <header><h2>{t.unexamined}</h2></header>
    <ul aria-label={t.unexamined}>
      {#each unexamined as each, place (place)}
        <li><strong>{each.nodes.length ? range(each.nodes) : texts.cluster.title}</strong> {each.what}: <span class="dim">{each.why}</span></li>
      {/each}
    </ul>
  </section>
{/if}

<style>
  .filters,
  .examine {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--space-2);
  }
  input {
    flex: 1 1 6rem;
    min-width: 0;
    max-width: 20rem;
  }
  .examine {
    margin-left: auto;
  }
  ul {
    list-style: none;
  }
  li {
    padding: var(--space-1) var(--space-2);
    border-top: 1px solid var(--line);
    overflow-wrap: anywhere;
  }
</style>
