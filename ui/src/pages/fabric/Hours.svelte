<!-- The length of a maintenance window. -->
<script module lang="ts">
  export const MOST_HOURS = 168;
</script>

<script lang="ts">
  import Input from "../../components/Input.svelte";
  import { texts } from "../../lib/texts";

  let { hours = $bindable() }: { hours: number } = $props();
  const LEAST_HOURS = 0.25;
  const isOutside = $derived(hours !== null && (hours < LEAST_HOURS || hours > MOST_HOURS));
  const error = $derived(isOutside ? texts.maintenance.badHours(LEAST_HOURS, MOST_HOURS) : undefined);
</script>

<Input label={texts.maintenance.hours} {error} type="number" min={LEAST_HOURS} max={MOST_HOURS} step="0.25" bind:value={hours} required />
