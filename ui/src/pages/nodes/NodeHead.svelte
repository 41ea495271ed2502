<!-- The name and state of a node. -->
<script lang="ts">
  import Glyph from "../../components/Glyph.svelte";
  import { clock } from "../../lib/clock.svelte";
  import { age } from "../../lib/format";
  import { status, WORST_FIRST, type Column } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";

  let { column }: { column: Column } = $props();

  const head = $derived(column.head);
  const word = $derived(
    head.online === 0 ? texts.node.offline : head.online === null ? texts.node.unknown : (texts.node.daemon[head.daemon] ?? head.daemon),
  );
  const states = $derived([...status.rows.values()].map((row) => row.cells[column.node]?.state));
  const worst = $derived(WORST_FIRST.find((state) => state !== "optimal" && states.includes(state)));
</script>

<span class="name">{column.node}</span>
<span class="dim number">{column.spoke === null ? "" : age((clock.now - column.spoke) / 1000)}</span>
{#if worst && column.head.state === "optimal"}
  <span class="word"><Glyph state={worst} />{texts.problems.luns(states.filter((each) => each === worst).length, worst)}</span>
{:else}
  <span class="word dim"><Glyph state={column.head.state} />{word}</span>
{/if}
{#if head.apply?.error}<span class="word"><Glyph state="failed" />{texts.node.applyError}</span>{/if}

<style>
  .name {
    font-weight: 600;
    overflow-wrap: anywhere;
  }
  .number {
    float: right;
  }
  .word {
    display: flex;
    align-items: center;
    gap: 5px;
  }
</style>
