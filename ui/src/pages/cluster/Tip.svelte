<!-- The tooltip of a cell, a LUN or a node. Screen readers use the page of the LUN instead, which has the same text. -->
<script lang="ts">
  import StateWord from "../../components/StateWord.svelte";
  import { clock } from "../../lib/clock.svelte";
  import { age, bytes, moment, range } from "../../lib/format";
  import { healthOf } from "../../lib/health.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import type { Line, NodeGroup } from "./alike";

  let { anchor, line, column: group }: { anchor: HTMLElement; line: Line | undefined; column: NodeGroup | undefined } = $props();

  const WIDTH = 340;
  const row = $derived(line?.row);
  const luns = $derived(line?.alike?.length ?? 0);
  const found = $derived(row && group?.cell(row));
  const cell = $derived(found?.cell);
  const column = $derived(found?.nodes[0] ?? group?.first);
  /** Whether the tip is about several LUNs or nodes. Their reports differ in details. */
  const many = $derived(luns > 1 || (group?.nodes.length ?? 0) > 1);
  const causes = $derived(row && column && cell ? status.causesAt(row.wwid, column.node) : []);
  const place = $derived.by(() => {
    const { left, top, bottom, width } = anchor.getBoundingClientRect();
    const x = Math.max(8, Math.min(left + width / 2 - WIDTH / 2, innerWidth - WIDTH - 8));
    return bottom > innerHeight - 180 ? { x, y: top - 4, above: true } : { x, y: bottom + 4, above: false };
  });
  const ago = $derived(column?.spoke == null ? null : age((clock.now - column.spoke) / 1000));
</script>

<div class={["tip", { above: place.above }]} role="tooltip" style:left="{place.x}px" style:top="{place.y}px" style:width="{WIDTH}px">
  {#if row}
    <strong>{luns > 1 ? texts.cluster.luns(luns, row.array) : row.name}</strong>
    {#if group}<span class="dim">{range((found?.nodes ?? group.nodes).map((each) => each.node))}</span>{/if}
  {:else if group}
    <strong>{range(group.names)}</strong>
  {/if}
  {#if row && column && cell}
    <p><StateWord state={cell.state} /></p>
    {#each causes as cause (cause.id)}<p class="cause">{cause.title}</p>{/each}
    {#if !many || !causes.length}<p>{cell.reason}</p>{/if}
    {#if !many && cell.since !== null}<p>{texts.detail.since} {moment(cell.since)}</p>{/if}
    {#if cell.flags.length}<p class="dim">{cell.flags.map(texts.cluster.flagText).join(", ")}</p>{/if}
    {#if !many}<p class="dim">{ago ? texts.node.reported(ago) : texts.node.never}</p>{/if}
  {:else if row && column}
    <p class="dim">{texts.absent}</p>
  {:else if luns > 1}
    <p class="dim">{texts.cluster.openGroup}</p>
  {:else if row}
    <p class="mono dim">{row.wwid}</p>
    <p class="dim">{[bytes(row.head.size), row.head.transport, row.array, ...row.head.storages].filter(Boolean).join(" · ")}</p>
    {#if row.flags.size}<p class="dim">{texts.cluster.flagsOn(row.flags)}</p>{/if}
    {#each row.head.warnings as warning (warning)}<p class="warning">{warning}</p>{/each}
  {:else if many}
    <p class="dim">{texts.cluster.openGroup}</p>
  {:else if column}
    {const { online, daemon, reason, apply, versions, warnings } = $derived(column.head)}
    {#if column.head.state === "optimal"}<p class="cause">{healthOf(column).text}</p>{/if}
    <p>
      {online === null ? texts.node.unknown : online ? texts.node.online : texts.node.offline}, {ago
        ? texts.node.reported(ago)
        : texts.node.never}
    </p>
    <p>{texts.node.daemon[daemon] ?? daemon}</p>
    {#if reason}<p>{reason}</p>{/if}
    {#if apply?.error}<p class="warning">{texts.node.applyError}: {apply.error}</p>{/if}
    <p class="dim">{apply?.digest ? texts.node.digest(apply.digest) : texts.node.noDigest}</p>
    <p class="dim">{texts.node.versions(versions["multipath-tools"], versions.pathfleet)}</p>
    {#each warnings as warning (warning)}<p class="warning">{warning}</p>{/each}
  {/if}
</div>

<style>
  .tip {
    position: fixed;
    z-index: 20;
    max-width: calc(100vw - 16px);
    padding: var(--space-2) var(--space-3);
    border: 1px solid var(--line-strong);
    border-radius: var(--radius);
    background: var(--raised);
    box-shadow: var(--shadow);
    overflow-wrap: anywhere;
    pointer-events: none;
  }
  .above {
    transform: translateY(-100%);
  }
  .cause {
    font-weight: 600;
  }
  .warning {
    color: var(--degraded);
  }
</style>
