<!-- The header of every page. -->
<script lang="ts">
  import { session } from "../lib/session.svelte";
  import { status } from "../lib/status.svelte";
  import { texts } from "../lib/texts";
  import { choice } from "../lib/theme.svelte";
  import Button from "./Button.svelte";
  import Connection from "./Connection.svelte";
  import Logo from "./Logo.svelte";
  import Navigation from "./Navigation.svelte";
  import Notice from "./Notice.svelte";
  import SearchBox from "./SearchBox.svelte";
  import Verdict from "./Verdict.svelte";

  let isOpen = $state(false);
  const SIGNS = { system: "◐", light: "○", dark: "●" };

  function closeMenu() {
    if (isOpen) document.getElementById("content")?.focus();
    isOpen = false;
  }
</script>

<header>
  <a class="skip" href="#content" onclick={(event) => (event.preventDefault(), document.getElementById("content")?.focus())}>
    {texts.skip}
  </a>
  <Logo size={24} />
  <span class="product">{status.name ?? texts.product}</span>
  <Verdict />
  <Connection />
  {#if session.who}
    <span class="who dim" title={session.who.node}>{texts.session.as(session.who.name, session.who.role)}</span>
  {/if}
  <span class="menu"><Button aria-expanded={isOpen} onclick={() => (isOpen = !isOpen)}>{texts.menu}</Button></span>
  <div class={["folding", { isOpen }]}>
    <SearchBox onsearch={closeMenu} />
    <Button kind="quiet" onclick={() => choice.next()} title={texts.theme[choice.theme]} aria-label={texts.theme[choice.theme]}>
      <span aria-hidden="true">{SIGNS[choice.theme]}</span>
    </Button>
    <Button kind="quiet" disabled={session.leaving.phase === "sending"} onclick={() => session.end()}>{texts.session.out}</Button>
    <Navigation onchoose={closeMenu} />
  </div>
</header>
{#if session.leaving.error}<div class="failure">
    <Notice kind="error" title={session.leaving.isPending ? texts.session.maybeIn : texts.session.stillIn}>
      {session.leaving.error.message}
    </Notice>
  </div>{/if}

<style>
  header {
    display: flex;
    align-items: center;
    justify-content: end;
    flex-wrap: wrap;
    gap: 0 var(--space-2);
    padding: 0 var(--gutter);
    border-bottom: 1px solid var(--line);
    background: var(--surface);
  }
  .failure {
    padding: var(--space-3) var(--gutter) 0;
  }
  .product {
    flex: 1 1 4rem;
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
    font: 650 var(--text-l) / 38px var(--font);
    letter-spacing: -0.01em;
  }
  .menu {
    display: none;
  }
  .folding {
    display: contents;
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
    .menu {
      display: block;
    }
    .folding {
      display: flex;
      flex-wrap: wrap;
      justify-content: end;
      width: 100%;
    }
    .folding:not(.isOpen) {
      display: none;
    }
    .product {
      font-size: var(--text-m);
    }
    .who {
      display: none;
    }
  }
</style>
