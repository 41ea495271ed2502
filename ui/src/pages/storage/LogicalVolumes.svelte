<!-- The volumes of an lvm storage. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import Table from "../../components/Table.svelte";
  import { bytes } from "../../lib/format";
  import { session } from "../../lib/session.svelte";
  import { texts } from "../../lib/texts";
  import Free from "./Free.svelte";
  import type { Storage, Volume } from "./known.svelte";
  import Resize from "./Resize.svelte";

  interface Props {
    storage: Storage;
    volumes: Volume[];
    node: string;
    onchanged: () => void;
  }
  let { storage, volumes, node, onchanged }: Props = $props();
  const t = texts.storage;
  const mayGrow = $derived(session.may("operator"));
  const columns = $derived([
    t.volume,
    { title: t.size, end: true },
    { title: t.guest, wide: true },
    t.activeOn,
    { title: t.path, wide: true },
    { title: t.acts, hidden: true },
  ]);
  let act = $state.raw<{ kind: "resize" | "free"; volume: Volume } | null>(null);

  /** LVM has just answered for this node, while the reports of the others can lag. */
  function activeOn(volume: Volume): string {
    const others = volume["active-on"].filter((other) => other !== node);
    return (volume.active ? [node, ...others] : others).join(", ") || t.notActiveOn(node);
  }

  function closed(done: boolean) {
    act = null;
    if (done) onchanged();
  }
</script>

<Table label={t.volumes} {columns} rows={volumes} key={(volume) => volumes.indexOf(volume)} empty={t.noVolumes}>
  {#snippet row(volume)}
    {const form = $derived(volume.kind && volume.kind !== "plain" ? volume.kind : volume.format)}
    <th scope="row">
      {volume.name}{#if form !== "raw"}{" "}<span class="dim">({form})</span>{/if}
    </th>
    <td class="end">{bytes(volume.size)}</td>
    <td class="wide">{volume.users.join(", ") || (volume.vmid ?? "")}</td>
    <td>{activeOn(volume)}</td>
    <td class="mono dim wide">{volume.path}</td>
    <td class="end">
      <Button
        kind="quiet"
        disabled={!mayGrow || form !== "raw"}
        aria-label={t.resize.openLong(volume.name)}
        onclick={() => (act = { kind: "resize", volume })}
      >
        {t.resize.open}
      </Button>
      <Button
        kind="quiet"
        disabled={form !== "raw"}
        aria-label={t.free.openLong(volume.name)}
        onclick={() => (act = { kind: "free", volume })}
      >
        {t.free.open}
      </Button>
    </td>
  {/snippet}
</Table>
{#if act?.kind === "resize"}<Resize {storage} {node} volume={act.volume} onclose={closed} />{/if}
{#if act?.kind === "free"}<Free {storage} {node} volume={act.volume} onclose={() => closed(false)} />{/if}
