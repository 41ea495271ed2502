<!-- The title of a chart, and the values of its lines at the cursor. Its columns stay in place when the values change. -->
<script lang="ts">
  import type { Line } from "./lines";

  let { title, moment, lines, place }: { title: string; moment: string; lines: Line[]; place: number } = $props();
</script>

<p><b>{title}</b> <span class="dim number">{moment}</span></p>
<ul>
  {#each lines as line (line.id)}
    <li title="{line.label}: {line.reading(place)}">
      <span class="key" style:border-top="2px {line.isDashed ? 'dashed' : 'solid'} {line.color}"></span>
      <span class="label">{line.label}</span>
      <span class="number">{line.reading(place)}</span>
    </li>
  {/each}
</ul>

<style>
  p,
  li {
    display: flex;
    align-items: center;
    gap: var(--space-2);
    overflow: hidden;
    white-space: nowrap;
  }
  ul {
    display: grid;
    grid-template-columns: repeat(auto-fill, minmax(min(15rem, 100%), 1fr));
    column-gap: var(--space-3);
  }
  .key {
    flex: 0 0 16px;
  }
  .label,
  p .dim {
    min-width: 2rem;
    overflow: hidden;
    text-overflow: ellipsis;
  }
  li .number {
    font-weight: 600;
  }
</style>
