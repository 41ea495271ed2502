<!-- Nodes, fabrics and arrays from left to right. Boxes are lists of buttons; the lines between them are measured. -->
<script lang="ts">
  import { texts } from "../../lib/texts";
  import { lines, neighbor, type Line } from "./drawing";
  import ArrayBox from "./ArrayBox.svelte";
  import FabricBox from "./FabricBox.svelte";
  import Lines from "./Lines.svelte";
  import type { Model } from "./model";
  import NodeBox from "./NodeBox.svelte";

  interface Props {
    model: Model;
    chosen: string[];
    onchoose: (ids: string[], add: boolean) => void;
  }
  let { model, chosen, onchoose }: Props = $props();
  const t = texts.fabric;
  let picture = $state<HTMLElement>();
  let drawn = $state.raw<Line[]>([]);

  const connected = $derived(model.connected(chosen));
  const context = $derived({ model, chosen, connected });
  const { fabric } = $derived(model);
  const measure = () => picture && (drawn = lines(picture));

  $effect(() => {
    void context;
    measure();
  });
  $effect(() => {
    const observer = new ResizeObserver(measure);
    observer.observe(picture!);
    return () => observer.disconnect();
  });

  /** One stop for the tab key: arrows lead from there to the next button in their direction. */
  $effect(() => {
    void context;
    const buttons = [...picture!.querySelectorAll("button")];
    const stop =
      buttons.find((each) => each === document.activeElement) ?? buttons.find((each) => each.ariaPressed === "true") ?? buttons[0];
    for (const each of buttons) each.tabIndex = each === stop ? 0 : -1;
  });
  function move(event: KeyboardEvent) {
    const next = neighbor(picture!, event);
    if (!next) return;
    event.preventDefault();
    for (const each of picture!.querySelectorAll("button")) each.tabIndex = each === next ? 0 : -1;
    next.focus();
  }
  function click(event: MouseEvent) {
    const ids = (event.target as Element).closest<HTMLElement>("[data-ids]")?.dataset["ids"];
    if (ids) onchoose(ids.split("|"), event.shiftKey);
  }
</script>

<!-- svelte-ignore a11y_click_events_have_key_events, a11y_no_noninteractive_element_interactions: the buttons in it have both -->
<div
  class={["picture", { focus: chosen.length > 0 }]}
  role="group"
  aria-label={t.about}
  bind:this={picture}
  onkeydown={move}
  onclick={click}
>
  <Lines {drawn} focused={chosen.length > 0} />
  <section>
    <h2>{t.nodes}</h2>
    <ul>
      {#each model.boxes(chosen) as box (box.nodes.join())}<NodeBox {box} {context} />{/each}
    </ul>
  </section>
  <section class="fabrics">
    <h2>{t.fabrics}</h2>
    <ul>
      {#each fabric.fabrics as { id, name } (id)}<FabricBox {id} {name} {context} />{/each}
    </ul>
  </section>
  <section>
    <h2>{t.arrays}</h2>
    <ul>
      {#each fabric.arrays as { id, name } (id)}<ArrayBox {id} {name} {context} />{/each}
    </ul>
  </section>
</div>

<style>
  .picture {
    position: relative;
    display: grid;
    grid-template-columns: minmax(220px, 30%) minmax(126px, 22%) minmax(220px, 30%);
    grid-template-rows: 1fr auto;
    justify-content: space-between;
    align-self: start;
    gap: 0 40px;
    padding-block: var(--space-1) var(--space-2);
  }
  section {
    display: flex;
    flex-direction: column;
    min-width: 0;
  }
  h2 {
    margin-bottom: var(--space-2);
    color: var(--text-dim);
    font-weight: 500;
  }
  ul {
    display: flex;
    flex: 1;
    flex-direction: column;
    justify-content: space-around;
    gap: 10px;
    list-style: none;
  }
  .fabrics ul {
    justify-content: space-evenly;
  }
  .picture :global(.box) {
    position: relative;
    overflow: hidden;
    border: 1px solid var(--line-strong);
    border-radius: var(--radius);
    background: var(--surface);
  }
  .focus :global(.box:not(.on)) {
    border-color: var(--line);
    background: none;
  }
  .focus :global(.box.on) {
    border-color: var(--accent);
  }
  .picture :global(.inner) {
    border-top: 1px solid var(--line);
  }
  @media (max-width: 900px) {
    .picture {
      display: block;
      align-self: stretch;
    }
    section {
      margin-bottom: var(--space-4);
    }
  }
</style>
