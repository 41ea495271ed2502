<!-- Whether a node can take guests, as `pathfleet ready` answers it. -->
<script lang="ts">
  import Answer from "../../components/Answer.svelte";
  import Commands from "../../components/Commands.svelte";
  import Glyph from "../../components/Glyph.svelte";
  import Section from "../../components/Section.svelte";
  import { get } from "../../lib/api";
  import { follow } from "../../lib/question.svelte";
  import { texts } from "../../lib/texts";

  let { node }: { node: string } = $props();
  const t = texts.node.readiness;
  const SIGNS = { ready: "optimal", "not-ready": "degraded", "cannot-tell": "unknown" } as const;
  const question = follow((node: string) => get("/cluster/multipath/ready", { query: { node } }), { query: () => node });
</script>

<Section title={t.title}>
  <Answer of={question} title={t.failed}>
    {#snippet children({ answer, lacks })}
      <p class="signed"><Glyph state={SIGNS[answer]} /> {t[answer]}</p>
      {#if lacks.length}
        <ul>
          {#each lacks as { text }, at (at)}<li><Commands {text} /></li>{/each}
        </ul>
      {/if}
    {/snippet}
  </Answer>
</Section>

<style>
  ul {
    padding-left: var(--space-4);
  }
</style>
