<!-- A button that opens a form. The dialog stays open with the reason if the request fails. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import Button from "../../components/Button.svelte";
  import Dialog from "../../components/Dialog.svelte";
  import Notice from "../../components/Notice.svelte";
  import { texts } from "../../lib/texts";

  interface Props {
    verb: string;
    kind?: "plain" | "primary";
    send: () => Promise<unknown>;
    onopen?: () => void;
    ondone?: () => void;
    children: Snippet;
  }
  let { verb, kind = "plain", send, onopen, ondone, children }: Props = $props();
  const id = $props.id();
  let open = $state(false);
  let busy = $state(false);
  let why = $state("");

  async function submit(event: SubmitEvent) {
    event.preventDefault();
    [busy, why] = [true, ""];
    try {
      await send();
      open = false;
      ondone?.();
    } catch (error) {
      why = error instanceof Error ? error.message : String(error);
    } finally {
      busy = false;
    }
  }
</script>

<Button {kind} onclick={() => (onopen?.(), ([open, why] = [true, ""]))}>{verb}…</Button>
<Dialog bind:open title={verb}>
  <form {id} onsubmit={submit}>
    {@render children()}
    {#if why}<Notice kind="error">{why}</Notice>{/if}
  </form>
  {#snippet actions()}
    <Button onclick={() => (open = false)}>{texts.cancel}</Button>
    <Button kind="primary" type="submit" form={id} disabled={busy}>{verb}</Button>
  {/snippet}
</Dialog>
