<!-- A unified diff. Signs and colors mark added and removed lines. -->
<script lang="ts">
  let { lines, label }: { lines: string[]; label: string } = $props();

  const kind = (line: string) =>
    /^(---|\+\+\+|@@)/.test(line) ? "place" : line.startsWith("+") ? "new" : line.startsWith("-") ? "gone" : "";
</script>

<!-- svelte-ignore a11y_no_noninteractive_tabindex (it may scroll) -->
<div class="difference mono" role="region" aria-label={label} tabindex="0">
  {#each lines as line, place (place)}<div class={kind(line)}>{line || " "}</div>{/each}
</div>

<style>
  .difference {
    max-height: min(24rem, 32vh);
    padding: var(--space-2);
    overflow: auto;
    border: 1px solid var(--line);
    border-radius: var(--radius);
    background: var(--surface);
    white-space: pre;
    tab-size: 4;
  }
  .difference > div {
    width: fit-content;
    min-width: 100%;
  }
  .place {
    color: var(--text-dim);
  }
  .new {
    background: var(--accent-soft);
  }
  .gone {
    color: var(--text-dim);
    text-decoration: line-through;
  }
</style>
