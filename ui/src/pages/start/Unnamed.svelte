<!-- The cluster, arrays, controllers and switches that have no name, each with the way to its place in the fabric. -->
<script lang="ts">
  import { range } from "../../lib/format";
  import { link } from "../../lib/route.svelte";
  import { status } from "../../lib/status.svelte";
  import { NAMED, texts } from "../../lib/texts";
  import { Model, nameable, title, type Fabric } from "../fabric/model";

  let { fabric }: { fabric: Fabric } = $props();
  const t = texts.start.names;
  const { parts } = $derived(new Model(fabric, [], [], status.columns));
  const all = $derived([
    { id: "cluster", label: t.cluster, href: link(["fabric"]) },
    ...nameable(fabric).map((id) => ({ id, label: title(parts.get(id)!, parts), href: link(["fabric"], { part: id }) })),
  ]);
  const unnamed = $derived(all.filter(({ id }) => !fabric.names[id]));
</script>

<p>{t.count(Object.keys(fabric.names).length, unnamed.length)}</p>
{#if unnamed.length}
  <ul>
    {#each unnamed.slice(0, NAMED) as { id, label, href } (id)}<li><a {href} title={id}>{label}</a></li>{/each}
    {#if unnamed.length > NAMED}<li>{texts.fabric.more(unnamed.length - NAMED)}</li>{/if}
  </ul>
{/if}
{#if fabric.unknown.length}<p>{texts.fabric.silent(range(fabric.unknown))}</p>{/if}
