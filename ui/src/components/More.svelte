<!-- The end of a list that is cut, with a button that raises its `limit`. -->
<script lang="ts">
  import { texts } from "../lib/texts";

  let { limit = $bindable(), shown, all }: { limit: number; shown: number; all: number } = $props();
  const STEP = 100;
</script>

{#if shown < all}
  <p class="dim">
    {texts.table.shown(shown, all)}
    <button type="button" class="link" onclick={() => (limit += STEP)}>{texts.table.more(Math.min(STEP, all - shown))}</button>
  </p>
{/if}
