<!-- The allowlist. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import Section from "../../components/Section.svelte";
  import StateWord from "../../components/StateWord.svelte";
  import Table from "../../components/Table.svelte";
  import { bytes } from "../../lib/format";
  import { link, route } from "../../lib/route.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import { finder } from "../../lib/typed";
  import AllowLun from "./AllowLun.svelte";
  import { current } from "./current.svelte";
  import SeenLuns from "./SeenLuns.svelte";

  const t = texts.configuration.luns;
  const lack = $derived(current.lack());
  const text = $derived(route.query.get("text") ?? "");
  const finds = $derived(finder(text));
  const allowed = $derived(Object.entries(current.index?.wwids ?? {}));
  const shown = $derived(allowed.filter(([wwid, of]) => finds(`${wwid} ${of["alias"] ?? ""} ${status.rows.get(wwid)?.name ?? ""}`)));
  let wanted = $state.raw<{ wwid: string; alias: string } | null>(null);

  const own = (of: Record<string, string>) => Object.keys(of).filter((name) => name !== "alias").join(", ");
  const columns = [t.name, t.state, { title: texts.detail.size, end: true }, ...[t.storages, t.own, t.wwid].map((title) => ({ title, wide: true }))];
</script>

<div class="controls">
  <input type="search" value={route.query.get("text") ?? ""} placeholder={t.search} aria-label={t.search}
    oninput={(event) => route.set({ text: event.currentTarget.value })} />
  <Button disabled={!!lack} title={lack} onclick={() => (wanted = { wwid: "", alias: "" })}>{t.allow}</Button>
</div>

{#if current.index && status.known}
  <SeenLuns {text} may={!lack} onallow={({ wwid, alias }) => (wanted = { wwid, alias })} />
{/if}

<Section title={t.list} about={texts.fabric.luns(allowed.length)}>
  <Table label={t.list} {columns} rows={shown} key={([wwid]) => wwid} empty={allowed.length ? t.noneMatches : t.none}>
    {#snippet row([wwid, of])}
      {@const lun = status.rows.get(wwid)}
      <th scope="row"><a href={link(["configuration", "luns", wwid])}>{lun?.head.name ?? of["alias"] ?? lun?.name ?? wwid}</a>{#if lun?.head.name && of["alias"]}{" "}({of["alias"]}){/if}</th>
      <td>{#if lun}<StateWord state={lun.head["cluster-state"]} />{:else}<span class="dim">{t.unseen}</span>{/if}</td>
      <td class="end">{bytes(lun?.head.size)}</td>
      <td class="wide">{lun?.head.storages.join(", ") ?? ""}</td>
      <td class="wide">{own(of)}</td>
      <td class="mono dim wide">{wwid}</td>
    {/snippet}
  </Table>
</Section>
{#if wanted}<AllowLun bind:wanted />{/if}

<style>
  th {
    overflow-wrap: anywhere;
  }
  input {
    flex: 1;
    min-width: 0;
    max-width: 24rem;
  }
</style>
