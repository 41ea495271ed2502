<!-- The header of every page. -->
<script lang="ts">
  import { lab } from "../lib/lab.svelte";
  import { pages } from "../lib/pages";
  import { link, route } from "../lib/route.svelte";
  import { session } from "../lib/session.svelte";
  import { status } from "../lib/status.svelte";
  import { texts } from "../lib/texts";
  import { choice } from "../lib/theme.svelte";
  import Button from "./Button.svelte";
  import Connection from "./Connection.svelte";
  import Logo from "./Logo.svelte";
  import Verdict from "./Verdict.svelte";

  const at = $derived(route.parts[0] ?? "cluster");
  const inLab = $derived(at === "cluster" && lab.known !== null && route.query.has("lab"));
  const SIGNS = { system: "◐", light: "○", dark: "●" };
</script>

<header>
  <a class="skip" href="#content" onclick={(event) => (event.preventDefault(), document.getElementById("content")?.focus())}>
    {texts.skip}
  </a>
  <Logo size={24} />
  <span class="product">{status.name ?? texts.product}</span>
  <nav aria-label={texts.nav.label}>
    {#each Object.entries(pages).filter(([, page]) => !page.unlisted) as [name, page] (name)}
      <a href={link([name])} aria-current={at === name && !inLab ? "page" : undefined}>
        {page.title}{#if name === "problems" && status.counted.length}{" "}<span class="count number">{status.counted.length}</span>{/if}
      </a>
    {/each}
    {#if lab.known}
      <a href={link(["cluster"], { lab: "open" })} aria-current={inLab ? "page" : undefined}>{texts.lab.title}</a>
    {/if}
  </nav>
  <Verdict />
  <Connection />
  {#if session.who}
    <span class="who dim" title={session.who.node}>{texts.session.as(session.who.name, session.who.role)}</span>
  {/if}
  <Button kind="quiet" onclick={() => choice.next()} title={texts.theme[choice.theme]} aria-label={texts.theme[choice.theme]}>
    <span aria-hidden="true">{SIGNS[choice.theme]}</span>
  </Button>
  <Button kind="quiet" onclick={() => session.end()}>{texts.session.out}</Button>
</header>

<style>
  header {
    display: flex;
    align-items: center;
    flex-wrap: wrap;
    gap: 0 var(--space-2);
    padding: 0 var(--gutter);
    border-bottom: 1px solid var(--line);
    background: var(--surface);
  }
  .product {
    max-width: 12rem;
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
    font: 650 var(--text-l) / 44px var(--font);
    letter-spacing: -0.01em;
  }
  nav {
    display: flex;
    align-self: stretch;
    margin: 0 auto 0 var(--space-2);
  }
  nav a {
    display: flex;
    align-items: center;
    padding: 0 10px;
    border-block: 2px solid transparent;
    color: var(--text-dim);
    text-decoration: none;
  }
  nav a:hover {
    color: var(--text);
  }
  nav a[aria-current] {
    color: var(--text);
    font-weight: 500;
    border-bottom-color: var(--accent);
  }
  nav a:focus-visible {
    outline-offset: -3px;
  }
  .count {
    margin-left: 6px;
    padding: 0 6px;
    border-radius: 9px;
    background: var(--unknown-soft);
    color: var(--text);
    font-size: var(--text-s);
  }
  .who {
    white-space: nowrap;
  }
  .skip {
    position: absolute;
    left: -999px;
  }
  .skip:focus {
    left: var(--space-2);
    z-index: 9;
    padding: var(--space-2);
    background: var(--raised);
  }
  @media (max-width: 900px) {
    nav {
      display: grid;
      grid-template-columns: repeat(4, auto);
      order: 9;
      width: 100%;
      margin: 0;
    }
    nav a {
      justify-content: center;
      padding: 5px 0;
    }
    .product {
      flex: 1;
      max-width: none;
      font-size: var(--text-m);
    }
    .who {
      display: none;
    }
  }
</style>
