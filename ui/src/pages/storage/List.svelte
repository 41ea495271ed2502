<!-- The storages with their space on the chosen node. -->
<script lang="ts">
  import { bytes } from "../../lib/format";
  import { link } from "../../lib/route.svelte";
  import { texts } from "../../lib/texts";
  import { isKnown, isOn, known, type Room, type Storage } from "./known.svelte";

  let { node, chosen }: { node: string; chosen: string | undefined } = $props();
  const t = texts.storage;

  function word(storage: Storage, room: Room | string | undefined): string {
    if (!isKnown(storage)) return t.otherType;
    if (storage["disable"] === "1") return t.disabled;
    if (!isOn(storage, node)) return t.notHere;
    if (room === undefined) return "";
    if (typeof room === "string") return t.cannotTell;
    return room.active ? t.active : t.inactive;
  }
</script>

<!-- svelte-ignore a11y_no_noninteractive_tabindex (it may scroll sideways) -->
<div class="scroll" role="region" aria-label={t.title} tabindex="0">
  <table class="plain">
    <thead>
      <tr>
        <th scope="col">{t.name}</th><th scope="col">{t.type}</th><th scope="col">{t.on(node)}</th>
        <th scope="col" class="number">{t.total}</th><th scope="col" class="number">{t.used}</th><th scope="col" class="number">{t.avail}</th>
        <th scope="col">{t.base}</th><th scope="col">{t.nodes}</th>
      </tr>
    </thead>
    <tbody>
      {#each known.storages ?? [] as storage (storage["storage"])}
        {@const name = storage["storage"] ?? ""}
        {@const room = known.rooms.get(name)}
        {@const sizes = typeof room === "object" ? room : null}
        {@const space = storage["type"] === "lvm" ? sizes : null}
        <tr class:chosen={name === chosen}>
          <th scope="row"><a href={link(["storage", name], { node })} aria-current={name === chosen ? "true" : undefined}>{name}</a></th>
          <td>{storage["type"]}</td>
          <td title={typeof room === "string" ? room : (room?.reason ?? undefined)}>{word(storage, room)}</td>
          <td class="number">{sizes?.active && sizes.total === null ? t.sizeUnknown : bytes(sizes?.total)}</td>
          <td class="number">{bytes(space?.used)}</td>
          <td class="number">{bytes(space?.avail)}</td>
          <td class="mono">{storage["base"] ?? ""}</td>
          <td>{storage["nodes"] ?? t.allNodes}</td>
        </tr>
      {:else}
        <tr><td colspan="8" class="dim">{t.none}</td></tr>
      {/each}
    </tbody>
  </table>
</div>

<style>
  .scroll {
    overflow-x: auto;
  }
  .chosen > * {
    background: var(--accent-soft);
  }
  :is(th, td):not(:last-child) {
    white-space: nowrap;
  }
  .number.number {
    text-align: right;
  }
</style>
