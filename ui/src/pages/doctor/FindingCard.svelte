<!-- One finding. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import Commands from "../../components/Commands.svelte";
  import Problem from "../../components/Problem.svelte";
  import { link } from "../../lib/route.svelte";
  import { NAMED, texts } from "../../lib/texts";
  import { date, type Finding, type Mute } from "./diagnosis";

  interface Props {
    finding: Finding;
    mute?: Mute;
    /** Mutes or unmutes the finding. undefined: no permission. */
    act?: (() => void) | undefined;
  }
  let { finding, mute, act }: Props = $props();
  const t = texts.doctor;

  const place = $derived(
    finding.kind === "node"
      ? link(["nodes", finding.subject])
      : finding.kind === "lun"
        ? link(["cluster"], { text: finding.subject })
        : finding.kind === "storage"
          ? link(["storage", finding.subject])
          : finding.kind === "cause"
            ? link(["fabric"], { part: finding.subject })
            : null,
  );
  const name = $derived(finding.kind === "cluster" ? t.wholeCluster : (finding.alias ?? finding.subject));
  const verb = $derived(mute ? t.unmute : t.mute.open);
  const scope = $derived(
    !mute || mute.subject === finding.subject ? "" : mute.subject === null ? t.mutedAny : t.mutedOn(mute.subject),
  );
</script>

<Problem severity={finding.severity}>
  {#snippet head()}
    <strong>{#if place}<a href={place}>{name}</a>{:else}{name}{/if}</strong>
    {#if finding.alias}<span class="mono dim">{finding.subject}</span>{/if}
    <code class="dim code">{finding.code}</code>
    {#if act}<Button aria-label={t.verbOf(verb, finding.code, name)} onclick={act}>{verb}</Button>{/if}
  {/snippet}
  {#if mute}<p><strong>{t.mutedUntil(scope, date(mute.until))}</strong> {mute.reason}</p>{/if}
  <p class="seen">{finding.seen}</p>
  <dl>
    {#if finding.nodes.length && finding.kind !== "node"}
      <dt>{t.nodes}</dt>
      <dd>{#each finding.nodes.slice(0, NAMED) as node, at (at)}{at ? ", " : ""}<a href={link(["nodes", node])}>{node}</a>{/each}{texts.andMore(finding.nodes.length)}</dd>
    {/if}
    <dt>{t.meaning}</dt>
    <dd>{finding.meaning}</dd>
    <dt>{t.remedy}</dt>
    <dd><Commands text={finding.remedy} /></dd>
  </dl>
</Problem>

<style>
  .seen {
    margin-top: 2px;
  }
  .code {
    margin-left: auto;
  }
  dl {
    display: grid;
    grid-template-columns: 5rem 1fr;
    gap: 2px var(--space-3);
    margin-top: var(--space-1);
  }
  dt {
    color: var(--text-dim);
  }
  dd code {
    padding: 0 3px;
    border-radius: 3px;
    background: var(--hover);
  }
</style>
