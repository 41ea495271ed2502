<!-- A titled part of a page. It has a frame, except in a panel, a dialog or another section. -->
<script lang="ts">
  import type { Snippet } from "svelte";

  interface Props {
    title: string;
    /** A count or a few words beside the title. */
    about?: string | undefined;
    level?: 2 | 3;
    /** Screen readers announce a new title. */
    live?: boolean;
    actions?: Snippet | undefined;
    children: Snippet;
  }
  let { title, about, level = 2, live = false, actions, children }: Props = $props();
  const id = $props.id();
</script>

<section class="card" aria-labelledby={id}>
  <header>
    <svelte:element this={`h${level}`} {id} class="title" aria-live={live ? "polite" : undefined}>{title}</svelte:element>
    {#if about}<span class="dim">{about}</span>{/if}
    {#if actions}<div class="controls">{@render actions()}</div>{/if}
  </header>
  {@render children()}
</section>

<style>
  section {
    --inset: var(--gutter);
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    align-content: start;
    gap: var(--space-2);
    padding: var(--space-3) var(--inset);
  }
  section > :global(:is(p, ul)) {
    overflow-wrap: anywhere;
  }
  header {
    display: flex;
    flex-wrap: wrap;
    align-items: baseline;
    gap: var(--space-1) var(--space-3);
    overflow-wrap: anywhere;
  }
  .title {
    font-size: var(--text-l);
  }
  .controls {
    margin-left: auto;
  }
  :global(:is(aside, dialog, .card)) section {
    --inset: 0px;
    padding-bottom: 0;
    border-width: 1px 0 0;
    border-radius: 0;
    background: none;
  }
  :global(:is(aside, dialog, .card)) section .title {
    font-size: var(--text-m);
  }
</style>
