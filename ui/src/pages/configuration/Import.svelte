<!-- The import of a node's files. A cluster with a configuration offers it only if it `isChosen`. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import Section from "../../components/Section.svelte";
  import { wish, type Schema } from "../../lib/api";
  import { link, route } from "../../lib/route.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import NodeFiles from "../start/NodeFiles.svelte";
  import { current } from "./current.svelte";
  import Review from "./Review.svelte";
  import type { Write } from "./write";

  let { isChosen = false }: { isChosen?: boolean } = $props();
  const t = texts.configuration.import;
  const id = $props.id();
  const lack = $derived(current.lack());
  const byProxmox = $derived(Boolean(current.index?.["by-proxmox"]));
  const columns = $derived([...status.columns.values()]);
  let picked = $state("");
  const node = $derived(picked || ((columns.find(({ head }) => head["maps-known"]) ?? columns[0])?.node ?? ""));
  let write = $state.raw<Write<Schema["ImportedFiles"]> | null>(null);
  let without = $state<string[]>([]);
  let comparing = $state(false);

  function begin() {
    const source = node;
    without = [];
    write = {
      title: t.of(source),
      isImport: true,
      digest: "combined-digest",
      wish: () => wish("post", "/cluster/multipath/import", { node: source, digest: current.index?.["combined-digest"] ?? "", without }),
    };
  }

  function leaveOut(wwid: string, isLeftOut: boolean) {
    const others = without.filter((other) => other !== wwid);
    without = isLeftOut ? [...others, wwid].sort() : others;
  }
</script>

{#if (current.isUnmanaged || isChosen) && status.known}
  {const firstTitle = $derived(byProxmox ? t.titleOfProxmox : t.title)}
  <Section title={current.isUnmanaged ? firstTitle : t.further}>
    {#if current.isUnmanaged}<p>{status.rows.size ? t.about(status.rows.size) : t.fresh} {t.effect(byProxmox)}</p>{:else}<p>
        {t.aboutFurther}
      </p>{/if}
    {#if lack}
      <p class="dim">{t.onlyAdmin}</p>
    {:else if node}
      <div class="controls">
        <label for={id}>{t.source}</label>
        <select {id} value={node} onchange={(event) => (picked = event.currentTarget.value)}>
          {#each columns as column (column.node)}<option>{column.node}</option>{/each}
        </select>
        <Button kind={status.rows.size ? "primary" : "plain"} onclick={begin}>{t.open}</Button>
        {#if current.isUnmanaged && status.rows.size && route.parts[0] !== "luns" && !route.query.has("by-hand")}<a
            href={link(["configuration"], { "by-hand": "1" })}
          >
            {t.byHand}
          </a>{/if}
      </div>
    {/if}
    <details bind:open={comparing}>
      <summary>{texts.start.files.title}</summary>
      {#if comparing}<NodeFiles />{/if}
    </details>
  </Section>
{/if}
{#if write}
  <Review {write} onclose={() => (write = null)}>
    {#snippet more(preview)}
      {#each new Set([...Object.keys(preview?.review["on-one-node"] ?? {}), ...without].sort()) as wwid (wwid)}
        <label>
          <input type="checkbox" value={wwid} bind:checked={() => without.includes(wwid), (isLeftOut) => leaveOut(wwid, isLeftOut)} />
          {t.leaveOut(status.nameOf(wwid), preview?.review["on-one-node"][wwid])}
        </label>
      {/each}
      {#if preview?.left.length}
        <h3>{t.left}</h3>
        {#each preview.left as { file, line, what, why }, at (at)}<p>{t.leftLine(file, line, what, why)}</p>{/each}
      {/if}
    {/snippet}
  </Review>
{/if}

<style>
  p {
    max-width: 52rem;
    overflow-wrap: anywhere;
  }
</style>
