<!-- The details of what is selected: beside the page, or on a narrow screen above its lower part. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import { texts } from "../lib/texts";
  import Button from "./Button.svelte";

  interface Props {
    title: string;
    /** Its name for screen readers, if that is not the title. */
    label?: string | undefined;
    onclose: () => void;
    children: Snippet;
  }
  let { title, label, onclose, children }: Props = $props();

  function onkeydown(event: KeyboardEvent) {
    if (event.key === "Escape" && !(event.target as Element).closest("dialog")) onclose();
  }
</script>

<!-- svelte-ignore a11y_no_noninteractive_element_interactions (Escape in any of its controls) -->
<aside aria-label={label ?? title} {onkeydown}>
  <header>
    <h2>{title}</h2>
    <Button kind="quiet" onclick={onclose} aria-label={texts.close} title={texts.close}><span aria-hidden="true">✕</span></Button>
  </header>
  {@render children()}
</aside>

<style>
  aside {
    position: relative;
    display: grid;
    flex: none;
    grid-template-columns: minmax(0, 1fr);
    grid-auto-rows: max-content;
    gap: var(--space-3);
    width: clamp(380px, 26%, 480px);
    padding: var(--space-3) var(--gutter) var(--space-4);
    overflow: auto;
    border-left: 1px solid var(--line);
    background: var(--surface);
    overflow-wrap: anywhere;
  }
  header {
    display: flex;
    justify-content: space-between;
    align-items: baseline;
    gap: var(--space-2);
  }
  h2 {
    font-size: var(--text-l);
  }
  @media (max-width: 900px) {
    aside {
      position: fixed;
      inset: auto 0 0;
      z-index: 10;
      width: auto;
      max-height: 62%;
      border: 1px solid var(--line-strong);
      border-radius: var(--radius-l) var(--radius-l) 0 0;
      box-shadow: var(--shadow);
    }
  }
</style>
