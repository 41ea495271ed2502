<!-- The faults of a LUN's I/O, which the state of its paths does not show. -->
<script lang="ts">
  import type { Schema } from "../lib/api";
  import { texts } from "../lib/texts";
  import Glyph from "./Glyph.svelte";

  let { lun }: { lun: Schema["MapRow"] | Schema["MatchLun"] } = $props();
  const marks = $derived([lun.stalled && texts.guests.io.stalled, lun["io-errors"] && texts.maps.ioErrors].filter(Boolean));
</script>

{#if marks.length}<span class="signed"><Glyph state="failed" />{marks.join(", ")}</span>{/if}
{#if lun["size-zero"]}<span class="signed"><Glyph state="degraded" />{texts.guests.sizeZero}</span>{/if}
