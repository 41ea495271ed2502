<!-- The health of a guest's LUNs and their problems: the answer of `pathfleet status GUEST`. -->
<script lang="ts">
  import LiveList from "../../components/problems/LiveList.svelte";
  import type { Schema } from "../../lib/api";
  import { link } from "../../lib/route.svelte";
  import { texts } from "../../lib/texts";
  import GuestTitle from "./GuestTitle.svelte";

  let { guest }: { guest: Schema["GuestStatus"] } = $props();
</script>

<section class="card" aria-label={texts.maps.state}>
  <div class="controls">
    <GuestTitle {guest} />
    <a href={link(["cluster"], { text: guest.name })}>{texts.guests.showPaths}</a>
  </div>
  <LiveList problems={guest.problems} label={texts.problems.title} />
  {#each guest.unknown as text (text)}<p class="dim">{text}</p>{/each}
</section>

<style>
  section {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    padding: var(--space-2) var(--gutter);
    overflow-wrap: anywhere;
  }
</style>
