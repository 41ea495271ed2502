<!-- The dialog that decommissions a missing LUN on a node. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import Dialog from "../../components/Dialog.svelte";
  import Notice from "../../components/Notice.svelte";
  import { post } from "../../lib/api";
  import type { Row } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";

  let { row, node }: { row: Row; node: string } = $props();
  const t = texts.detail.accept;
  let open = $state(false);
  let busy = $state(false);
  let why = $state("");

  async function accept() {
    [busy, why] = [true, ""];
    try {
      await post("/nodes/{node}/multipath/expected/accept", { path: { node }, body: { wwids: [row.wwid] } });
      open = false;
    } catch (error) {
      why = error instanceof Error ? error.message : String(error);
    } finally {
      busy = false;
    }
  }
</script>

<p><Button onclick={() => (open = true)}>{t.verb}</Button></p>
<Dialog bind:open title={t.title(row.name, node)}>
  <p>{t.meaning(node)}</p>
  <p>{t.still}</p>
  {#if why}<Notice kind="error" title={t.failed}>{why}</Notice>{/if}
  {#snippet actions()}
    <Button onclick={() => (open = false)}>{texts.cancel}</Button>
    <Button kind="primary" disabled={busy} onclick={accept}>{busy ? t.busy : t.verb}</Button>
  {/snippet}
</Dialog>

<style>
  p {
    margin-top: var(--space-3);
  }
</style>
