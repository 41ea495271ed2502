<!-- The filters, which are part of the address. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import Choice from "../../components/Choice.svelte";
  import { route } from "../../lib/route.svelte";
  import { status, type Cause, type LunHead } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import type { Filters } from "../../lib/view";
  import { natural } from "../../lib/typed";
  import StateCounts from "./StateCounts.svelte";

  interface Props {
    chosen: Filters;
    cause: Cause | undefined;
    /** The numbers of visible LUNs and nodes. */
    luns: number;
    nodes: number;
  }
  let { chosen, cause, luns, nodes }: Props = $props();

  const storages = $derived(distinct((row) => row.storages));
  const transports = $derived(distinct((row) => (row.transport ? [row.transport] : [])));
  const arrays = $derived(distinct((head) => [head["array-label"] ?? head.array ?? []].flat()));

  function same(names: string[]): [string, string][] {
    return names.map((name) => [name, name]);
  }
  function distinct(of: (head: LunHead) => string[]): string[] {
    void status.version;
    return [...new Set([...status.rows.values()].flatMap((row) => of(row.head)))].sort(natural);
  }
</script>

<form class="controls filters" role="search" aria-label={texts.cluster.filters} onsubmit={(event) => event.preventDefault()}>
  <StateCounts chosen={chosen.state} />
  <label class="check">
    <input
      type="checkbox"
      checked={chosen.problems}
      onchange={(event) => route.set({ problems: event.currentTarget.checked ? "1" : undefined })}
    />
    {texts.cluster.problems}
  </label>
  <input
    type="search"
    aria-label={texts.cluster.text}
    placeholder={texts.cluster.textHint}
    title={texts.cluster.text}
    value={chosen.text}
    oninput={(event) => route.set({ text: event.currentTarget.value })}
  />
  {#if storages.length}
    <Choice
      label={texts.cluster.storage}
      value={chosen.storage ?? ""}
      options={[["", texts.cluster.anyStorage], ...same(storages)]}
      onchoose={(storage) => route.set({ storage })}
    />
  {/if}
  {#if transports.length > 1}
    <Choice
      label={texts.cluster.transport}
      value={chosen.transport ?? ""}
      options={[["", texts.cluster.anyTransport], ...same(transports)]}
      onchoose={(transport) => route.set({ transport })}
    />
  {/if}
  {#if arrays.length > 1}
    <Choice
      label={texts.cluster.array}
      value={chosen.array ?? ""}
      options={[["", texts.cluster.anyArray], ...same([...new Set(arrays.concat(chosen.array || []))])]}
      onchoose={(array) => route.set({ array })}
    />
  {/if}
  <Choice
    label={texts.cluster.group}
    value={chosen.group}
    options={Object.entries(texts.cluster.groupings)}
    onchoose={(group) => route.set({ group: group === "none" ? undefined : group })}
  />
  {#if cause}
    <span class="only">
      {texts.cluster.only(cause.title)}
      <Button kind="quiet" onclick={() => route.set({ cause: undefined })} aria-label={texts.cluster.all} title={texts.cluster.all}>
        <span aria-hidden="true">✕</span>
      </Button>
    </span>
  {/if}
  <span class="hidden" role="status">
    {texts.cluster.count(luns, status.rows.size)}, {texts.cluster.nodes(nodes, status.columns.size)}
  </span>
</form>

<style>
  .filters {
    padding: var(--space-2) var(--gutter);
    border-bottom: 1px solid var(--line);
  }
  .check {
    display: inline-flex;
    align-items: center;
    gap: 6px;
    margin-left: auto;
    white-space: nowrap;
  }
  input[type="search"] {
    flex: 1 1 9rem;
    min-width: 0;
    max-width: 17rem;
  }
  .filters > :global(select) {
    max-width: 8.25rem;
  }
  .only {
    display: inline-flex;
    align-items: center;
    padding-left: var(--space-2);
    border-radius: var(--radius);
    background: var(--accent-soft);
  }
  @media (max-width: 720px) {
    .check {
      margin: 0;
    }
    input[type="search"] {
      flex: 1;
      min-width: 10rem;
    }
  }
</style>
