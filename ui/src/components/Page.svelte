<!-- The frame of a page: its title, tabs and actions above the sections, and a place for a `Panel` beside them. -->
<script lang="ts">
  import type { Snippet } from "svelte";

  interface Props {
    title: string;
    /** One sentence beside the title. */
    about?: string | undefined;
    tabs?: { label: string; links: { title: string; href: string; current: boolean }[] } | undefined;
    /** Only screen readers get the title. */
    bare?: boolean;
    actions?: Snippet | undefined;
    panel?: Snippet | undefined;
    children: Snippet;
  }
  let { title, about, tabs, bare = false, actions, panel, children }: Props = $props();
</script>

<div class="page">
  <div class="sections">
    <header class={{ hidden: bare }}>
      <h1>{title}</h1>
      {#if tabs}
        <nav aria-label={tabs.label}>
          {#each tabs.links as tab (tab.href)}<a href={tab.href} aria-current={tab.current ? "page" : undefined}>{tab.title}</a>{/each}
        </nav>
      {/if}
      {#if about}<p class="dim">{about}</p>{/if}
      {#if actions}<div class="controls">{@render actions()}</div>{/if}
    </header>
    {@render children()}
  </div>
  {@render panel?.()}
</div>

<style>
  .page {
    display: flex;
    height: 100%;
  }
  .sections {
    position: relative;
    display: flex;
    flex: 1;
    flex-direction: column;
    gap: var(--space-3);
    min-width: 0;
    padding: var(--space-3) var(--gutter);
    overflow: auto;
  }
  header {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--space-2) var(--space-4);
  }
  h1 {
    font-size: var(--text-xl);
    line-height: 32px;
    overflow-wrap: anywhere;
  }
  .controls {
    margin-left: auto;
  }
  nav {
    display: flex;
    flex-wrap: wrap;
    gap: 0 var(--space-4);
    margin-right: auto;
  }
  nav a {
    padding: 3px 0;
    border-bottom: 2px solid transparent;
    color: var(--text-dim);
    text-decoration: none;
  }
  nav a[aria-current] {
    border-bottom-color: var(--accent);
    color: var(--text);
    font-weight: 500;
  }
  @media (max-width: 720px) {
    nav {
      column-gap: var(--space-2);
      font-size: var(--text-s);
    }
  }
</style>
