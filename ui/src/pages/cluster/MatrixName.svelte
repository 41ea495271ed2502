<!-- The name and state of a LUN, or of LUNs that fare alike, at the start of their row. -->
<script lang="ts">
  import Glyph from "../../components/Glyph.svelte";
  import { texts } from "../../lib/texts";
  import type { LunLine } from "./alike";

  let { line }: { line: LunLine } = $props();
  const row = $derived(line.row);
  const many = $derived(line.alike.length > 1);
</script>

<span class="head">
  <Glyph state={row.look} />
  <span class="hidden">{texts.states[row.head["cluster-state"]]}</span>
  {#if many}
    <strong class="name">{texts.cluster.luns(line.alike.length, row.array)}</strong>
    <span class="dim" aria-hidden="true">{line.open ? "⌄" : "›"}</span>
  {:else}
    <span class={["name", { mono: row.name === row.wwid }]}><bdi>{row.name}</bdi></span>
  {/if}
  {#if row.flags.size}<span class="hidden">{texts.cluster.flagsOn(row.flags)}</span>{/if}
  {#if row.errors.length}<b class="errors" aria-hidden="true">{row.errors.join(", ")}</b>{/if}
  {#if row.head.warnings.length}<b title={row.head.warnings.join("\n")}>{texts.cluster.warningsOf(row.head.warnings.length)}</b>{/if}
</span>

<style>
  .head {
    display: flex;
    align-items: center;
    gap: 6px;
  }
  .name {
    font-weight: 500;
    overflow: hidden;
    text-overflow: ellipsis;
  }
  /* Of a WWID that is too long, the end tells more. */
  .mono {
    direction: rtl;
    font-size: var(--text-s);
  }
  b {
    flex-shrink: 3;
    overflow: hidden;
    color: var(--degraded);
    font-size: var(--text-s);
    font-weight: 400;
    text-overflow: ellipsis;
    margin-left: auto;
  }
  .errors {
    color: var(--failed);
  }
</style>
