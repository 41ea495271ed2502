<!-- Beside the picture: what broke, or for selected parts whether they can be taken out, and who depends on them. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import CauseText from "../../components/CauseText.svelte";
  import History from "../../components/History.svelte";
  import PartSign from "../../components/PartSign.svelte";
  import Harm from "../../components/problems/Harm.svelte";
  import { range } from "../../lib/format";
  import { route } from "../../lib/route.svelte";
  import { session } from "../../lib/session.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import Edits from "./Edits.svelte";
  import Facts from "./Facts.svelte";
  import ImpactAnswer from "./ImpactAnswer.svelte";
  import { partOf, title, type Model } from "./model";
  import PartIo from "./PartIo.svelte";
  import Replaced from "./Replaced.svelte";

  let { model, chosen, onchoose, ondone }: { model: Model; chosen: string[]; onchoose: (id: string) => void; ondone: () => void } = $props();
  const t = texts.fabric;

  const part = $derived(chosen.length === 1 ? model.parts.get(chosen[0]!) : undefined);
  const causes = $derived(status.causes.filter((each) => chosen.includes(partOf(each))));
  const nodes = $derived(chosen.flatMap((id) => (id.startsWith("node:") ? [id.slice(5)] : [])));
  const silent = $derived(model.fabric.unknown);
  const heading = $derived(part ? title(part, model.parts) : nodes.length === chosen.length ? range(nodes) : t.parts(chosen.length));
</script>

<aside class:open={chosen.length > 0} aria-live="polite" aria-label={t.panel}>
  {#if chosen.length}
    <header>
      <h2>{heading}</h2>
      <Button kind="quiet" onclick={() => route.set({ part: undefined })} aria-label={texts.close} title={texts.close}><span aria-hidden="true">✕</span></Button>
    </header>
    {#each causes as cause (cause.id)}
      <CauseText {cause} />
      {#if cause.losses.length}<Replaced component={partOf(cause)} />{/if}
    {/each}
    {#if part && !causes.length}
      {@const behind = model.look(part) === "behind"}
      <p class="state">{#if !behind}<PartSign state={part.state} />{/if}{behind ? t.behind : t.states[part.state]}</p>
    {/if}
    {#key chosen.join()}<ImpactAnswer {chosen} {model} {onchoose} {ondone} />{/key}
    {#key chosen.join()}<PartIo {chosen} />{/key}
    {#if part}
      <Facts {part} {model} {onchoose} />
      {#key part.id}<History of={part.kind === "node" ? { node: part.id.slice(5) } : { cause: part.kind.endsWith("-port") ? part.name : part.id }} />{/key}
    {/if}
  {:else}
    <h2>{t.causes(status.causes.length, !silent.length)}</h2>
    {#if status.causes.length}<div class="harm"><Harm /></div>{/if}
    <ul>
      {#each status.causes as each (each.id)}
        <li>
          {#if model.parts.has(partOf(each))}
            <button type="button" onclick={() => onchoose(partOf(each))}><CauseText cause={each} titled /></button>
          {:else}
            <CauseText cause={each} titled />
          {/if}
        </li>
      {/each}
    </ul>
    {#if silent.length}<p class="dim hint">{t.silent(range(silent))}</p>{/if}
    <p class="dim hint">{t.hint}</p>
  {/if}
  {#if session.may("admin")}{#key chosen.join()}<Edits {model} {chosen} {ondone} />{/key}{/if}
</aside>

<style>
  aside {
    min-width: 0;
    padding: var(--space-3) var(--space-4);
    border-left: 1px solid var(--line);
    background: var(--surface);
    overflow-wrap: anywhere;
  }
  .harm {
    margin-top: var(--space-2);
  }
  header {
    display: flex;
    justify-content: space-between;
    align-items: start;
    gap: var(--space-2);
  }
  h2 {
    font-size: var(--text-l);
  }
  ul {
    list-style: none;
  }
  li {
    margin-top: var(--space-2);
    padding-top: var(--space-2);
    border-top: 1px solid var(--line);
  }
  li button {
    width: 100%;
    padding: 0;
    border: 0;
    background: none;
    text-align: left;
    cursor: pointer;
  }
  li button:hover :global(strong) {
    text-decoration: underline;
  }
  .state {
    display: flex;
    align-items: center;
    gap: 6px;
  }
  .hint {
    margin-top: var(--space-3);
    padding-top: var(--space-2);
    border-top: 1px solid var(--line);
  }
  @media (max-width: 900px) {
    aside {
      order: -1;
      border: 0;
      border-bottom: 1px solid var(--line);
    }
    .open {
      position: fixed;
      inset: auto 0 0;
      z-index: 10;
      order: 0;
      max-height: 62%;
      overflow: auto;
      border-top: 1px solid var(--line-strong);
      box-shadow: var(--shadow);
    }
  }
</style>
