<!-- A part, or several that fare alike. A cause stands out; what is down because of one is dim. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import Glyph from "../../components/Glyph.svelte";
  import PartSign from "../../components/PartSign.svelte";
  import { texts } from "../../lib/texts";
  import { title, type Model } from "./model";

  export interface Context {
    model: Model;
    chosen: string[];
    connected: ReadonlySet<string>;
  }
  interface Props {
    ids: string[];
    context: Context;
    /** The accessible name, if the title of the part lacks the visible text. Speech input needs that text. */
    label?: string;
    children: Snippet;
  }
  let { ids, context, label, children }: Props = $props();

  const part = $derived(context.model.parts.get(ids[0]!)!);
  const look = $derived(context.model.look(part));
  const isUnknown = $derived(look === "unknown" && part.kind !== "node"); // the box of a node has a sign of its own
  const lastFault = $derived(isUnknown && context.model.lastFault(part));
  const refusesIo = $derived(context.model.refusesIo(part.id));
  const held = $derived(ids.some((id) => context.model.held.includes(id)));
  const planned = $derived(look === "cause" ? context.model.planned.has(part.id) : held);
  const name = $derived(label ?? (ids.length > 1 ? texts.fabric.ports(ids.length) : title(part, context.model.parts)));
  const said = $derived(`${name}, ${context.model.stateText(part)}`);
</script>

<button
  type="button"
  class={[
    look === "cause" ? part.state : look,
    { on: ids.some((id) => context.connected.has(id)), planned, cause: look === "cause" || refusesIo },
  ]}
  data-ids={ids.join("|")}
  aria-pressed={ids.every((id) => context.chosen.includes(id))}
  aria-label={held ? `${said}, ${texts.maintenance.held}` : said}
>
  {#if planned}<Glyph state="maintenance" />{:else if look === "cause" || isUnknown}<PartSign
      state={part.state}
    />{:else if refusesIo}<Glyph state="failed" />{/if}
  <span class="text">
    {@render children()}{#if lastFault}<span class="last">{lastFault}</span>{/if}
  </span>
  {#if refusesIo}{texts.fabric.refusesIo}{/if}
</button>

<style>
  button {
    display: flex;
    align-items: center;
    gap: 6px;
    width: 100%;
    min-height: 26px;
    min-width: 0;
    padding: 2px var(--space-2);
  }
  button:hover {
    background: var(--hover);
  }
  button:focus-visible {
    outline-offset: -2px;
  }
  .text {
    flex: 1;
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }
  .last {
    display: block;
    color: var(--degraded);
    font-size: var(--text-s);
    white-space: normal;
  }
  .behind,
  .unknown {
    color: var(--text-dim);
  }
  .cause {
    background: var(--failed-soft);
    color: var(--failed);
    font-weight: 600;
  }
  .cause.unsteady {
    background: var(--degraded-soft);
    color: var(--degraded);
  }
  .planned {
    background: var(--accent-soft);
    color: var(--text);
  }
  .on:not(.cause) {
    background: var(--accent-soft);
  }
  [aria-pressed="true"] {
    background: var(--accent) !important;
    color: var(--on-accent) !important;
  }
  button[aria-pressed="true"] :global(:is(svg, span)) {
    color: inherit;
  }
  @media (max-width: 900px) {
    button {
      min-height: 34px;
    }
  }
</style>
