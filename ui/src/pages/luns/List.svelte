<!-- The LUNs that have a map or are on the allowlist. They are in the order of their names, so no row moves under the pointer. -->
<script lang="ts">
  import Section from "../../components/Section.svelte";
  import Table from "../../components/Table.svelte";
  import { bytes, keyword } from "../../lib/format";
  import { link, lunLink, route } from "../../lib/route.svelte";
  import { byArray, byLabel, status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import { finder } from "../../lib/typed";
  import { current } from "../configuration/current.svelte";
  import Roll from "../configuration/Roll.svelte";
  import Jobs from "./Jobs.svelte";
  import State from "./State.svelte";

  const t = texts.configuration.luns;
  const text = $derived(route.query.get("text") ?? "");
  const finds = $derived(finder(text));
  const wwids = $derived(new Set([...status.rows.keys(), ...Object.keys(current.index?.wwids ?? {})]));
  const luns = $derived(
    [...wwids].map(describe).sort((a, b) => byArray(status.rows.get(a.wwid), status.rows.get(b.wwid)) || byLabel(a.name, b.name)),
  );
  const rows = $derived(
    luns.filter(({ wwid, name, alias, head }) =>
      finds([wwid, name, alias, head?.array, head?.["array-label"], ...(head?.storages ?? [])].join(" ")),
    ),
  );
  const details = $derived(
    [texts.detail.array, texts.detail.number, t.storages, ...(current.isUnmanaged ? [] : [texts.luns.allowlist]), t.wwid].map((title) => ({
      title,
      wide: true,
    })),
  );
  const columns = $derived([
    t.name,
    t.state,
    { title: texts.detail.size, end: true },
    ...details,
    { title: texts.storage.acts, hidden: true, wide: true },
  ]);

  function describe(wwid: string) {
    const head = status.rows.get(wwid)?.head;
    const alias = current.lun(wwid)?.["alias"] ?? head?.alias ?? undefined;
    return { wwid, head, alias, name: status.nameOf(wwid, alias) };
  }

  function listing(wwid: string): string {
    const properties = current.lun(wwid);
    if (!properties) return current.index ? texts.luns.unlisted : "";
    return texts.luns.listed(
      Object.keys(properties)
        .filter((name) => name !== "alias")
        .map(keyword),
    );
  }
</script>

{#if current.index && !current.index["by-proxmox"]}<Roll />{/if}
<Section title={texts.luns.all} about={String(luns.length)}>
  {#snippet actions()}
    <input
      type="search"
      value={text}
      placeholder={t.search}
      aria-label={t.search}
      oninput={(event) => route.set({ text: event.currentTarget.value })}
    />
  {/snippet}
  <Table label={texts.luns.all} {columns} {rows} key={({ wwid }) => wwid} empty={luns.length ? t.noneMatches : texts.luns.none}>
    {#snippet row({ wwid, name, alias, head })}
      <th scope="row">
        <a href={lunLink(wwid)}>{name}</a>{#if alias && alias !== name}{" "}({alias}){/if}
      </th>
      <td><State {wwid} /></td>
      <td class="end">{bytes(head?.size)}</td>
      <td class="wide">{head?.["array-label"] ?? head?.array}</td>
      <td class="wide">{head?.number}</td>
      <td class="wide">
        {#each head?.storages ?? [] as storage, at (storage)}{at ? ", " : ""}<a href={link(["storage", storage])}>{storage}</a>{/each}
      </td>
      {#if !current.isUnmanaged}<td class="wide">{listing(wwid)}</td>{/if}
      <td class="mono dim wide">{wwid}</td>
      <td class="end wide"><Jobs {wwid} {name} kind="quiet" /></td>
    {/snippet}
  </Table>
  <p><a href={link(["luns", "add"], text ? { text } : {})}>{texts.luns.withoutMap}</a></p>
</Section>

<style>
  th {
    overflow-wrap: anywhere;
  }
</style>
