<!-- The health of a guest, its problems, its paths and where it can migrate: the answer of `pathfleet status GUEST`. -->
<script lang="ts">
  import LiveList from "../../components/problems/LiveList.svelte";
  import StateWord from "../../components/StateWord.svelte";
  import type { Schema } from "../../lib/api";
  import { oldness } from "../../lib/old";
  import { link, lunLink } from "../../lib/route.svelte";
  import { texts } from "../../lib/texts";
  import GuestTitle from "./GuestTitle.svelte";

  let { guest }: { guest: Schema["GuestStatus"] } = $props();
  const isOld = oldness();
</script>

<section class="card" aria-label={texts.maps.state}>
  <div class="controls">
    <GuestTitle {guest} />
    <a href={link(["cluster"], { text: guest.name })}>{texts.guests.showPaths}</a>
  </div>
  <LiveList problems={guest.problems} label={texts.problems.title} />
  {#if guest.luns.length}
    <ul aria-label={texts.detail.paths}>
      {#each guest.luns as { wwid, label, nodes } (wwid)}
        {const here = $derived(nodes.find(({ node }) => node === guest.node))}
        <li>
          <a href={lunLink(wwid, guest.node)}>{texts.cluster.lun} {label}</a>
          {#if here}
            <StateWord state={here.state} />
            {#if here.state !== "unknown" && here["paths-total"] !== null}<span class="number">
                {texts.guests.usable(here["paths-active"] ?? 0, here["paths-total"])}
              </span>{/if}
            {here.flags.map(texts.cluster.flagText).join(", ")}
          {/if}
        </li>
      {/each}
    </ul>
  {/if}
  {#each isOld() ? [] : guest.elsewhere as text (text)}<p>{text}</p>{/each}
  {#each guest.unknown as text (text)}<p class="dim">{text}</p>{/each}
</section>

<style>
  section {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    padding: var(--space-2) var(--gutter);
    overflow-wrap: anywhere;
  }
  /* The charts begin on the first screen. */
  @media (min-width: 1100px) {
    section {
      position: relative;
      flex: none;
      max-height: max(54vh, 400px);
      overflow: auto;
    }
  }
  ul,
  li {
    display: flex;
    flex-wrap: wrap;
    gap: 0 var(--space-2);
  }
  ul {
    column-gap: var(--space-6);
    padding-top: var(--space-1);
  }
</style>
