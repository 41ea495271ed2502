<!-- The volumes of an lvm storage. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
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
  let act = $state.raw<{ kind: "resize" | "free"; volume: Volume } | null>(null);

  function closed(done: boolean) {
    act = null;
    if (done) onchanged();
  }
</script>

<!-- svelte-ignore a11y_no_noninteractive_tabindex (it may scroll sideways) -->
<div class="scroll" role="region" aria-label={t.volumes} tabindex="0">
  <table class="plain">
    <thead>
      <tr>
        <th scope="col">{t.volume}</th><th scope="col" class="number">{t.size}</th><th scope="col" class="number minor">{t.guest}</th><th scope="col">{t.on(node)}</th>
        <th scope="col" class="minor">{t.path}</th><th scope="col"><span class="hidden">{t.acts}</span></th>
      </tr>
    </thead>
    <tbody>
      {#each volumes as volume, at (at)}
        {@const form = volume.kind && volume.kind !== "plain" ? volume.kind : volume.format}
        <tr>
          <th scope="row">{volume.name}{#if form !== "raw"}{" "}<span class="dim">({form})</span>{/if}</th>
          <td class="number">{bytes(volume.size)}</td>
          <td class="number minor">{volume.vmid ?? ""}</td>
          <td>{volume.active === null ? t.cannotTell : volume.active ? t.isActive : t.isInactive}</td>
          <td class="mono minor">{volume.path}</td>
          <td class="acts">
            <Button kind="quiet" disabled={!mayGrow || form !== "raw"} aria-label={t.resize.openLong(volume.name)} onclick={() => (act = { kind: "resize", volume })}>{t.resize.open}</Button>
            <Button kind="quiet" disabled={form !== "raw"} aria-label={t.free.openLong(volume.name)} onclick={() => (act = { kind: "free", volume })}>{t.free.open}</Button>
          </td>
        </tr>
      {:else}
        <tr><td colspan="6" class="dim">{t.noVolumes}</td></tr>
      {/each}
    </tbody>
  </table>
</div>
{#if act?.kind === "resize"}<Resize {storage} {node} volume={act.volume} onclose={closed} />{/if}
{#if act?.kind === "free"}<Free volume={act.volume} onclose={() => closed(false)} />{/if}

<style>
  .scroll {
    position: relative; /* else hidden headings widen the page */
    overflow-x: auto;
  }
  :is(th, td) {
    white-space: nowrap;
  }
  tbody th[scope] {
    color: var(--text);
  }
  .number.number,
  .acts.acts {
    text-align: right;
  }
  @media (max-width: 720px) {
    .minor {
      display: none;
    }
  }
</style>
