<!-- The lines from ports to switches, and what their patterns mean. -->
<script lang="ts">
  import { texts } from "../../lib/texts";
  import type { Line } from "./drawing";

  let { drawn, focused }: { drawn: Line[]; focused: boolean } = $props();
  const t = texts.fabric.legend;
</script>

<svg aria-hidden="true" class={{ focused }}>
  {#each drawn as line, place (place)}<path d={line.path} class={[line.look, { on: line.on }]} stroke-width={line.width} />{/each}
</svg>
<p class="dim" aria-hidden="true"><i class="behind"></i>{t.behind}<i class="cause"></i>{t.down}<i class="unsteady"></i>{t.unsteady}</p>

<style>
  svg {
    position: absolute;
    inset: 0;
    width: 100%;
    height: 100%;
    pointer-events: none;
  }
  path {
    fill: none;
    stroke: var(--line-strong);
  }
  path.behind {
    stroke: var(--text-dim);
    stroke-dasharray: 2 4;
  }
  path.unknown {
    opacity: 0.4;
  }
  path.cause {
    stroke: var(--failed);
    stroke-dasharray: 5 4;
  }
  path.unsteady {
    stroke: var(--degraded);
    stroke-dasharray: 8 3;
  }
  .focused path:not(.on) {
    opacity: 0.3;
  }
  path.on:not(.behind, .cause, .unsteady) {
    stroke: var(--accent);
  }
  p {
    grid-column: 1 / -1;
    grid-row: 2;
    margin-top: var(--space-4);
    font-size: var(--text-s);
  }
  i {
    display: inline-block;
    width: 26px;
    margin: 0 5px 0 14px;
    border-top: 2px dotted var(--text-dim);
    vertical-align: 3px;
  }
  i:first-child {
    margin-left: 0;
  }
  i.cause {
    border-top: 2px dashed var(--failed);
  }
  i.unsteady {
    border-top: 2px dashed var(--degraded);
  }
  @media (max-width: 900px) {
    svg,
    p {
      display: none;
    }
  }
</style>
