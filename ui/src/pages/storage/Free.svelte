<!-- The plan to remove a volume, and its command. Only root on a node can run it. -->
<script lang="ts">
  import { onMount } from "svelte";
  import Button from "../../components/Button.svelte";
  import Outcome from "../../components/change/Outcome.svelte";
  import PlanText from "../../components/change/PlanText.svelte";
  import Dialog from "../../components/Dialog.svelte";
  import { wish } from "../../lib/api";
  import { Change } from "../../lib/change.svelte";
  import { session } from "../../lib/session.svelte";
  import { texts } from "../../lib/texts";
  import { plain, SLOW_SECONDS, type Storage, type Volume } from "./known.svelte";

  interface Props {
    storage: Storage;
    node: string;
    volume: Volume;
    onclose: () => void;
  }
  let { storage, node, volume, onclose }: Props = $props();
  const t = texts.storage.free;
  let open = $state(true);

  const change = new Change(() => {
    // the API plans this only for admins, and not for a storage that overwrites its volumes
    if (!session.may("admin") || storage["saferemove"] === "1") return null;
    const path = { node, storage: storage["storage"] ?? "", volume: volume.name };
    return wish("delete", "/nodes/{node}/storage/{storage}/content/{volume}", {}, { path, seconds: SLOW_SECONDS });
  });

  onMount(() => void change.preview());
  $effect(() => {
    if (!open) onclose();
  });
</script>

<Dialog bind:open title={t.title(volume.name)}>
  <div>
    {#if volume.users.length && !change.error}<p><strong>{t.usedBy(volume.users.join(", "))}</strong></p>{/if}
    {#if change.phase === "previewing"}<p class="dim">{texts.loading}</p>{/if}
    <Outcome action={change} />
    {#if change.plan}<PlanText plan={change.plan} isStale={false} />{/if}
    <p>{t.byRoot}</p>
    <p><code>pathfleet storage free {plain(volume.volid, "STORAGE:NAME")}</code></p>
  </div>
  {#snippet actions()}<Button onclick={() => (open = false)}>{texts.close}</Button>{/snippet}
</Dialog>

<style>
  div {
    display: grid;
    gap: var(--space-2);
  }
</style>
