<!-- The running guests that the problems harm, the worst first. A name leads to the page of its guest. -->
<script lang="ts">
  import Facts from "../../components/Facts.svelte";
  import Glyph from "../../components/Glyph.svelte";
  import Section from "../../components/Section.svelte";
  import { guestLink } from "../../lib/route.svelte";
  import { signOf, status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";

  const NAMES = 12;
  const t = texts.overview;
  const lines = $derived(status.harm.filter(({ guests }) => guests?.length));
</script>

{#if lines.length}
  <Section title={t.guests}>
    <Facts>
      {#each lines as { severity, kind, guests, more }, place (place)}
        {const shown = $derived(guests.slice(0, Math.ceil(NAMES / lines.length)))}
        {const rest = $derived(guests.length - shown.length + more)}
        <dt class="signed"><Glyph state={kind === "unknown" ? kind : signOf({ severity })} />{t.harms[kind] ?? kind}</dt>
        <dd>
          {#each shown as name, at (at)}<a href={guestLink({ name })}>{name}</a>{/each}
          {#if rest}<span class="dim">{t.moreGuests(rest)}</span>{/if}
        </dd>
      {/each}
    </Facts>
  </Section>
{/if}

<style>
  dd {
    display: flex;
    flex-wrap: wrap;
    gap: 0 var(--space-3);
    line-height: 24px;
  }
</style>
