<!-- The links to the pages: one row, or a grid on a phone. -->
<script lang="ts">
  import { lab } from "../lib/lab.svelte";
  import { pages } from "../lib/pages";
  import { link, route } from "../lib/route.svelte";
  import { texts } from "../lib/texts";

  let { onchoose }: { onchoose: () => void } = $props();
  const shown = $derived(route.parts[0] ?? "cluster");
  const at = $derived(pages[shown]?.under ?? shown);
  const inLab = $derived(shown === "cluster" && lab.known !== null && route.query.has("lab"));
</script>

<nav aria-label={texts.nav.label}>
  {#each Object.entries(pages).filter(([, page]) => page.tab) as [name, page] (name)}
    <a href={link([name])} aria-current={at === name && !inLab ? "page" : undefined} onclick={onchoose}>{page.tab}</a>
  {/each}
  {#if lab.known}
    <a href={link(["cluster"], { lab: "open" })} aria-current={inLab ? "page" : undefined} onclick={onchoose}>{texts.lab.title}</a>
  {/if}
</nav>

<style>
  nav {
    display: flex;
    flex-wrap: wrap;
    gap: 0 22px;
    width: 100%;
  }
  a {
    display: flex;
    align-items: center;
    padding: 2px 0 4px;
    border-bottom: 2px solid transparent;
    color: var(--text-dim);
    text-decoration: none;
  }
  a:hover {
    color: var(--text);
  }
  a[aria-current] {
    color: var(--text);
    font-weight: 500;
    border-bottom-color: var(--accent);
  }
  @media (max-width: 900px) {
    nav {
      display: grid;
      grid-template-columns: repeat(3, 1fr);
    }
    a {
      padding: 10px 0;
    }
  }
</style>
