<!-- The volumes of a multipath storage: the maps of the node. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import Glyph from "../../components/Glyph.svelte";
  import { bytes } from "../../lib/format";
  import { link } from "../../lib/route.svelte";
  import { status, WORST_FIRST, type State } from "../../lib/status.svelte";
  import { session } from "../../lib/session.svelte";
  import { texts } from "../../lib/texts";
  import type { Volume } from "./known.svelte";
  import LunWork from "./LunWork.svelte";

  let { volumes, onchanged }: { volumes: Volume[]; onchanged: () => void } = $props();
  const t = texts.storage;
  const roles = { grow: "operator", retire: "admin" } as const;
  let act = $state.raw<{ kind: "grow" | "retire"; volume: Volume } | null>(null);
  const wwidOf = (volume: Volume) => volume.volid.replace(/^[^:]*:/, "");
  const nameOf = (volume: Volume) => status.nameOf(wwidOf(volume), volume.name);

  function closed(done: boolean) {
    act = null;
    if (done) onchanged();
  }

  const sign = (health: string | null): State => (WORST_FIRST.includes(health as State) ? (health as State) : "unknown");
</script>

<!-- svelte-ignore a11y_no_noninteractive_tabindex (it may scroll sideways) -->
<div class="scroll" role="region" aria-label={t.volumes} tabindex="0">
  <table class="plain">
    <thead>
      <tr><th scope="col">{t.volume}</th><th scope="col">{t.health}</th><th scope="col" class="number">{t.size}</th><th scope="col">{t.consumers}</th><th scope="col">{t.volid}</th><th scope="col"><span class="hidden">{t.acts}</span></th></tr>
    </thead>
    <tbody>
      {#each volumes as volume, at (at)}
        <tr>
          <th scope="row">{nameOf(volume)}</th>
          <td><span class="health"><Glyph state={sign(volume.health)} />{volume.health ?? t.cannotTell}</span></td>
          <td class="number">{bytes(volume.size) || t.sizeUnknown}</td>
          <td>{#each volume.storages as user, place (place)}{place ? ", " : ""}<a href={link(["storage", user])}>{user}</a>{:else}<span class="dim">{t.noConsumer}</span>{/each}</td>
          <td class="mono">{volume.volid}</td>
          <td class="acts">
            {#each ["grow", "retire"] as const as kind (kind)}
              <Button kind="quiet" disabled={!session.may(roles[kind])} aria-label={t.lun[kind].openLong(nameOf(volume))} onclick={() => (act = { kind, volume })}>{t.lun[kind].open}</Button>
            {/each}
          </td>
        </tr>
      {:else}
        <tr><td colspan="6" class="dim">{t.noLuns}</td></tr>
      {/each}
    </tbody>
  </table>
</div>
{#if act}<LunWork kind={act.kind} wwid={wwidOf(act.volume)} name={nameOf(act.volume)} onclose={closed} />{/if}

<style>
  .scroll {
    position: relative; /* else hidden headings widen the page */
    overflow-x: auto;
  }
  .health {
    display: inline-flex;
    align-items: center;
    gap: 5px;
  }
  th,
  .acts,
  .number {
    white-space: nowrap;
  }
  tbody > tr > :is(th, td) {
    vertical-align: middle;
  }
  tbody th[scope] {
    color: var(--text);
  }
  .number.number,
  .acts.acts {
    text-align: right;
  }
</style>
