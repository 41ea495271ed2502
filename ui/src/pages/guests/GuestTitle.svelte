<!-- A guest with its node and health, as symbol and words. -->
<script lang="ts">
  import Glyph from "../../components/Glyph.svelte";
  import type { Schema } from "../../lib/api";
  import { oldness } from "../../lib/old";
  import { texts } from "../../lib/texts";

  let { guest }: { guest: Schema["GuestStatus"] } = $props();
  const sign = $derived.by(() => {
    if (guest["run-state"] === "paused" || guest["run-state"] === "dead-disk") return "failed";
    return guest["io-failed"] && guest.health === "optimal" ? "degraded" : guest.health;
  });
  const isOld = oldness();
</script>

<b class="signed">
  {#if sign}<Glyph state={sign} />{/if}{sign === "optimal" && isOld() ? texts.search.userOn(guest.name, guest.node) : guest.title}
</b>
