<!-- The volumes of a multipath storage: the maps of the node. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import Glyph from "../../components/Glyph.svelte";
  import Table from "../../components/Table.svelte";
  import { bytes } from "../../lib/format";
  import { link } from "../../lib/route.svelte";
  import { session } from "../../lib/session.svelte";
  import { status, WORST_FIRST, type State } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import type { Volume } from "./known.svelte";
  import { ROLES } from "./lunJob";
  import LunWork from "./LunWork.svelte";

  let { volumes, node, onchanged }: { volumes: Volume[]; node: string; onchanged: () => void } = $props();
  const t = texts.storage;
  let act = $state.raw<{ kind: "grow" | "retire"; volume: Volume } | null>(null);
  const wwidOf = (volume: Volume) => volume.volid.replace(/^[^:]*:/, "");
  const nameOf = (volume: Volume) => status.rows.get(wwidOf(volume))?.name ?? volume.name;

  function closed(done: boolean) {
    act = null;
    if (done) onchanged();
  }

  const sign = (health: string | null): State => (WORST_FIRST.includes(health as State) ? (health as State) : "unknown");
</script>

<Table label={t.volumes} columns={[t.volume, t.health(node), { title: t.size, end: true }, t.consumers, { title: t.volid, wide: true }, { title: t.acts, hidden: true }]} rows={volumes} key={(volume) => volumes.indexOf(volume)} empty={t.noLuns}>
  {#snippet row(volume)}
    <th scope="row"><a href={link(["cluster"], { lun: wwidOf(volume) })}>{nameOf(volume)}</a></th>
    <td><span class="signed"><Glyph state={sign(volume.health)} />{volume.health ?? t.cannotTell}</span></td>
    <td class="end">{bytes(volume.size) || t.sizeUnknown}</td>
    <td>{#each volume.storages as user, place (place)}{place ? ", " : ""}<a href={link(["storage", user])}>{user}</a>{:else}<span class="dim">{t.noConsumer}</span>{/each}</td>
    <td class="mono dim wide">{volume.volid}</td>
    <td class="end">
      {#each ["grow", "retire"] as const as kind (kind)}
        <Button kind="quiet" disabled={!session.may(ROLES[kind])} aria-label={t.lun[kind].openLong(nameOf(volume))} onclick={() => (act = { kind, volume })}>{t.lun[kind].open}</Button>
      {/each}
    </td>
  {/snippet}
</Table>
{#if act}<LunWork kind={act.kind} wwid={wwidOf(act.volume)} name={nameOf(act.volume)} onclose={closed} />{/if}
