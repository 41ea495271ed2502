<!-- All LUNs of an array, with their volumes and users. -->
<script lang="ts">
  import type { Schema } from "../lib/api";
  import { bytes, range } from "../lib/format";
  import { guestLink, lunLink } from "../lib/route.svelte";
  import { texts } from "../lib/texts";
  import Section from "./Section.svelte";
  import StateWord from "./StateWord.svelte";
  import Table from "./Table.svelte";

  let { inventory }: { inventory: Schema["Inventory"] } = $props();
  const t = texts.inventory;
  const unknown = $derived(inventory["volumes-unknown"]);
</script>

<Section title={t.title} about={inventory.models.join(", ")} level={3}>
  <Table label={t.title} columns={[t.lun, t.use]} rows={inventory.luns} key={(lun) => lun.wwid} empty={texts.search.noLun}>
    {#snippet row(lun)}
      <th scope="row">
        <a href={lunLink(lun.wwid)}>{lun.label}</a>
        <StateWord state={lun.state} />
        <p>{t.number(lun.numbers)}{lun.size === null ? "" : `, ${bytes(lun.size)}`}</p>
        <p class="mono dim">{lun.wwid}</p>
      </th>
      <td>
        {#each lun.users as user, at (at)}
          {const label = $derived(texts.search.userOn(user.kind === "stopped-guest" ? t.stopped(user.name) : user.name, user.node))}
          <p>
            {#if user.kind.endsWith("guest")}<a href={guestLink(user)}>{label}</a>{:else}{label}{/if}
          </p>
        {:else}<p>{t.noUser}</p>{/each}
        {#if lun.storages.length}<p class="dim">{t.storages(lun.storages)}</p>{/if}
        {#if lun.volumes.length}<p class="dim">{t.volumes(lun.volumes)}</p>{/if}
      </td>
    {/snippet}
  </Table>
  {#if unknown.length}<p class="dim">{t.unknown(range(unknown))}</p>{/if}
</Section>

<style>
  th,
  td {
    width: 50%;
    overflow-wrap: anywhere;
  }
  p {
    font-weight: 400;
  }
</style>
