<!-- The selected parts: whether they can be taken out, and who depends on them. -->
<script lang="ts">
  import CauseText from "../../components/CauseText.svelte";
  import History from "../../components/History.svelte";
  import Panel from "../../components/Panel.svelte";
  import PartSign from "../../components/PartSign.svelte";
  import { range } from "../../lib/format";
  import { route } from "../../lib/route.svelte";
  import { session } from "../../lib/session.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import ArrayLuns from "./ArrayLuns.svelte";
  import Edits from "./Edits.svelte";
  import ImpactAnswer from "./ImpactAnswer.svelte";
  import type { Work } from "./job";
  import { partOf, title, type Model } from "./model";
  import PartFacts from "./PartFacts.svelte";
  import PartIo from "./PartIo.svelte";
  import Replaced from "./Replaced.svelte";

  interface Props {
    model: Model;
    chosen: string[];
    /** The window that has just ended. */
    before: Work | undefined;
    onchoose: (id: string) => void;
    onstarted: (work: Work) => void;
    ondone: () => void;
  }
  let { model, chosen, before, onchoose, onstarted, ondone }: Props = $props();
  const t = texts.fabric;

  const part = $derived(chosen.length === 1 ? model.parts.get(chosen[0]!) : undefined);
  const causes = $derived(status.causes.filter((each) => chosen.includes(partOf(each))));
  const nodes = $derived(chosen.flatMap((id) => (id.startsWith("node:") ? [id.slice(5)] : [])));
  const heading = $derived(part ? title(part, model.parts) : nodes.length === chosen.length ? range(nodes) : t.parts(chosen.length));
</script>

<Panel title={heading} label={t.panel} onclose={() => route.set({ part: undefined })}>
  {#if part}
    <p class="controls state">
      {#if model.look(part) !== "behind"}<PartSign state={part.state} />{/if}{model.stateText(part)}
    </p>
  {/if}
  {#each causes as cause (cause.id)}
    <div>
      <CauseText {cause} />
      {#if cause.losses.length}<Replaced component={partOf(cause)} />{/if}
    </div>
  {/each}
  {#key chosen.join()}
    <ImpactAnswer {chosen} {model} {before} {onchoose} {onstarted} />
    {#if part?.kind === "array"}<ArrayLuns id={part.id} />{/if}
    <PartIo {chosen} />
    {#if part}<PartFacts {part} {model} {onchoose} />{/if}
    {#if session.may("admin")}<Edits {model} {chosen} {ondone} />{/if}
    {#if part}<History of={part.kind === "node" ? { node: part.id.slice(5) } : { cause: part.address ?? part.id }} />{/if}
  {/key}
</Panel>

<style>
  .state {
    font-size: var(--text-l);
    font-weight: 600;
  }
</style>
