<!-- What is broken. A click selects its part. -->
<script lang="ts">
  import CauseText from "../../components/CauseText.svelte";
  import Glyph from "../../components/Glyph.svelte";
  import Harm from "../../components/problems/Harm.svelte";
  import Impact from "../../components/problems/Impact.svelte";
  import Section from "../../components/Section.svelte";
  import { feed } from "../../lib/feed.svelte";
  import { range } from "../../lib/format";
  import { link } from "../../lib/route.svelte";
  import { signOf, status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import { partOf, type Model } from "./model";

  let { model, onchoose }: { model: Model; onchoose: (id: string) => void } = $props();
  const t = texts.fabric;
  const silent = $derived(model.fabric.unknown);
  const joined = $derived(new Set([...status.flapping.values()].map(({ cause }) => cause)));
  const causes = $derived(status.causes.filter(({ id }) => !joined.has(id)));
  const others = $derived(status.counted.filter((problem) => !status.causeOf(problem)));
  const stated = $derived(causes.flatMap(({ id }) => status.impacts.find(({ problem }) => problem === id) ?? []));
  const OTHERS_SHOWN = 5;
</script>

<Section title={t.causes(causes.length + others.length, !silent.length && feed.state === "live")}>
  {#if causes.length}<Harm problems={status.problems.filter(({ cause }) => cause)} />{/if}
  {#each causes as cause (cause.id)}
    {const impact = $derived(stated.find(({ problem }) => problem === cause.id))}
    <div>
      {#if model.parts.has(partOf(cause))}
        <button type="button" onclick={() => onchoose(partOf(cause))}><CauseText {cause} titled /></button>
      {:else}
        <CauseText {cause} titled />
      {/if}
      {#if impact}<Impact {impact} above={stated.slice(0, stated.indexOf(impact))} />{/if}
    </div>
  {/each}
  {#each others.slice(0, OTHERS_SHOWN) as problem (problem.id)}
    <div><Glyph state={signOf(problem)} /> {problem.title}</div>
  {/each}
  {#if others.length}<p><a href={link(["problems"])}>{texts.problems.all}</a></p>{/if}
  {#if !causes.length}<p class="dim">{t.selectHint}</p>{/if}
  {#if silent.length}<p class="dim">{t.silent(range(silent))}</p>{/if}
</Section>

<style>
  div {
    padding-top: var(--space-2);
    border-top: 1px solid var(--line);
    overflow-wrap: anywhere;
  }
  div > :global(div) {
    padding-left: calc(12px + var(--space-2));
  }
  button {
    width: 100%;
  }
  button:hover :global(strong) {
    text-decoration: underline;
  }
</style>
