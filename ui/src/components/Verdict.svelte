<!-- The state of the cluster, on every page. A click lists all problems. -->
<script lang="ts">
  import { link } from "../lib/route.svelte";
  import { signOf, status } from "../lib/status.svelte";
  import { texts } from "../lib/texts";
  import Button from "./Button.svelte";
  import Dialog from "./Dialog.svelte";
  import Glyph from "./Glyph.svelte";
  import Problems from "./Problems.svelte";

  let open = $state(false);
  const worst = $derived(status.troubles.find((each) => !each.mute) ?? status.troubles[0]);
</script>

{#if status.problems.some(({ code }) => code === "maintenance")}
  <a href={link(["fabric"])}>{texts.maintenance.title}</a>
{/if}
{#if worst}
  <Button kind="quiet" onclick={() => (open = true)}><Glyph state={signOf(worst)} /> {status.summary}</Button>
{/if}
{#if open}
  <Dialog bind:open title={texts.problems.title}>
    <Problems problems={status.problems} />
    {#snippet actions()}<Button onclick={() => (open = false)}>{texts.problems.close}</Button>{/snippet}
  </Dialog>
{/if}
