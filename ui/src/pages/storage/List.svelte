<!-- The storages with their space on the chosen node. -->
<script lang="ts">
  import Section from "../../components/Section.svelte";
  import LunState from "../../components/LunState.svelte";
  import Table from "../../components/Table.svelte";
  import { bytes } from "../../lib/format";
  import { link } from "../../lib/route.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import { isKnown, isOn, known, type Room, type Storage } from "./known.svelte";

  let { node, chosen }: { node: string; chosen: string | undefined } = $props();
  const t = texts.storage;
  const columns = $derived([
    t.name,
    { title: t.type, wide: true },
    t.on(node),
    t.lunState,
    { title: t.total, end: true, wide: true },
    { title: t.used, end: true, wide: true },
    { title: t.avail, end: true },
    { title: t.usage, wide: true, width: "16%" },
    { title: t.nodes, wide: true },
  ]);
  const nameOf = (storage: Storage) => storage["storage"] ?? "";

  function word(storage: Storage, room: Room | string | undefined): string {
    if (!isKnown(storage)) return t.otherType;
    if (storage["disable"] === "1") return t.disabled;
    if (!isOn(storage, node)) return t.notHere;
    if (typeof room === "string" || known.rooms.doubt) return t.cannotTell;
    return !room ? "" : room.active ? t.active : t.inactive;
  }
</script>

<Section title={t.all}>
  <Table
    label={t.all}
    {columns}
    rows={known.storages ?? []}
    key={nameOf}
    chosen={(storage) => nameOf(storage) === chosen}
    empty={t.none}
    limit={12}
  >
    {#snippet row(storage)}
      {const name = $derived(nameOf(storage))}
      {const room = $derived(known.rooms.fresh?.get(name))}
      {const sizes = $derived(typeof room === "object" ? room : null)}
      {const space = $derived(storage["type"] === "lvm" ? sizes : null)}
      {const lun = $derived(status.rows.get(known.lunOf(storage)?.wwid ?? ""))}
      <th scope="row"><a href={link(["storage", name], { node })} aria-current={name === chosen ? "true" : undefined}>{name}</a></th>
      <td class="wide">{storage["type"]}</td>
      <td title={typeof room === "string" ? room : (room?.reason ?? undefined)}>{word(storage, room)}</td>
      <td title={storage["base"]}>
        {#if lun}<LunState row={lun} /> <span class="dim">{lun.name === name ? "" : lun.name}</span>{:else}<span class="mono">
            {storage["base"] ?? ""}
          </span>{/if}
      </td>
      <td class="end wide">{sizes?.active && sizes.total === null ? t.sizeUnknown : bytes(sizes?.total)}</td>
      <td class="end wide">{bytes(space?.used)}</td>
      <td class="end">{bytes(space?.avail)}</td>
      <td class="wide">
        {#if space?.total && space.used !== null}
          {const share = $derived(`${Math.round((100 * space.used) / space.total)}%`)}
          <span class="bar"><span style:width={share}></span></span> <span class="number">{share}</span>
        {/if}
      </td>
      <td class="wide">{storage["nodes"] ?? t.allNodes}</td>
    {/snippet}
  </Table>
</Section>

<style>
  .bar {
    display: inline-flex;
    width: calc(100% - 3rem);
    height: 8px;
    overflow: hidden;
    border-radius: 4px;
    background: var(--line-strong);
  }
  .bar span {
    background: var(--accent);
  }
</style>
