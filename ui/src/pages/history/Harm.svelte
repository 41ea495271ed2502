<!-- One kind of harm of a fault, with its guests on the nodes of that time, and its LUNs. -->
<script lang="ts">
  import type { Schema } from "../../lib/api";
  import { sharing } from "../../lib/format";
  import { intervalTexts } from "../../lib/outages.svelte";
  import { texts } from "../../lib/texts";
  import { address } from "./model";

  /** `isListed`: the outages of its guests stand elsewhere on the page. */
  let { harm, names, isListed }: { harm: Schema["PastHarm"]; names: Record<string, string>; isListed: boolean } = $props();
  const t = texts.history;
  const OPEN_UP_TO = 12;
  const guests = $derived(sharing(harm.guests.map(([name, node]) => [node, name])));
  const times = $derived(isListed ? [] : intervalTexts(harm));
  const isFew = $derived(harm["guest-count"] <= OPEN_UP_TO);
</script>

<div class={harm.severity}>
  <p><strong>{t.on(harm.text, harm.nodes)}</strong></p>
  {#each times.slice(0, OPEN_UP_TO) as text, place (place)}<p class="dim number">{text}</p>{/each}
  {#if times.length > OPEN_UP_TO}<p class="dim">{texts.table.shown(OPEN_UP_TO, times.length)}</p>{/if}
  {#if guests.size && !isListed}
    <details open={isFew}>
      <summary>{t.guestCount(harm["guest-count"])}</summary>
      <ul>
        {#each guests as [guest, nodes] (guest)}<li>
            <a href={address({ guest })}>{guest}</a><span class="dim">{nodes.join(", ")}</span>
          </li>{/each}
      </ul>
    </details>
  {/if}
  <details>
    <summary>{t.luns(harm["lun-count"])}</summary>
    <ul>
      {#each harm.luns as lun (lun)}<li><a href={address({ lun })} title={lun}>{names[lun] ?? lun}</a></li>{/each}
    </ul>
  </details>
</div>

<style>
  div {
    padding-left: var(--space-3);
    border-left: 3px solid var(--degraded);
  }
  .error {
    border-color: var(--failed);
  }
  p::first-letter {
    text-transform: uppercase;
  }
  li {
    display: flex;
    justify-content: space-between;
    gap: var(--space-2);
    padding-left: var(--space-3);
  }
</style>
