<!-- A cause: what broke, since when, its effect and what to do. `wide`: in one line if its container has room. -->
<script lang="ts">
  import { clock } from "../lib/clock.svelte";
  import { age, moment } from "../lib/format";
  import type { Cause } from "../lib/status.svelte";
  import { texts } from "../lib/texts";
  import type { PartState } from "../pages/fabric/model";
  import Commands from "./Commands.svelte";
  import Glyph from "./Glyph.svelte";
  import PartSign from "./PartSign.svelte";

  let { cause, titled = false, wide = false }: { cause: Cause; titled?: boolean; wide?: boolean } = $props();
  const ago = $derived(cause.since === null ? "" : age(clock.now / 1000 - cause.since));
</script>

<span class="cause" class:wide>
  {#if cause.maintenance !== null}
    <Glyph state="maintenance" />
  {:else}
    <PartSign state={["report", "store"].includes(cause.kind) ? "unknown" : (cause.state as PartState)} />
  {/if}
  <span>
    {#if titled}<strong>{cause.title}</strong>{/if}
    <span class:dim={titled && !wide}>{cause.effect}</span>
  </span>
  <span class="remedy" class:dim={titled}><Commands text={cause.remedy} /> {#if !cause.settled}<em>{texts.fabric.settling}</em>{/if}</span>
  <span class="dim number age" title={cause.since === null ? undefined : moment(cause.since)}>{ago}</span>
</span>

<style>
  .cause {
    display: grid;
    grid-template-columns: 12px minmax(0, 1fr) auto;
    gap: 0 var(--space-2);
    margin-top: 2px;
  }
  .cause > :global(svg) {
    margin-top: 3px;
  }
  strong {
    display: block;
  }
  .remedy {
    grid-area: 2 / 2;
  }
  .age {
    grid-area: 1 / 3;
    text-align: right;
  }
  .wide strong {
    display: inline;
    margin-right: var(--space-1);
  }
  @container (min-width: 1050px) {
    .wide {
      grid-template-columns: 12px minmax(0, 1fr) minmax(0, 27rem) 4rem;
    }
    .wide > .remedy {
      grid-area: 1 / 3;
    }
    .wide > .age {
      grid-area: 1 / 4;
    }
  }
</style>
