<!-- A small chart of one measure from zero up, with its last value. Charts `among` the same series share a scale. -->
<script lang="ts">
  import { texts } from "../lib/texts";
  import { MEASURES, type Measure, type Series } from "../lib/traffic.svelte";

  let { series, measure, among = [series] }: { series: Series; measure: Measure; among?: Series[] } = $props();
  const [WIDTH, HEIGHT, STEP] = [90, 18, 3];
  const of = (samples: Series) => samples.map((each) => each && MEASURES[measure](each));
  const highest = (samples: Series) => Math.max(0, ...of(samples).map((each) => each ?? 0));
  const values = $derived(of(series));
  const top = $derived(highest(among.flat()) || 1);
  const line = $derived(
    values.map((value, place) => {
      if (value === null) return "";
      const point = `${WIDTH - (values.length - place) * STEP + 1} ${HEIGHT - 1 - (value / top) * (HEIGHT - 2)}`;
      return (values[place - 1] ?? null) === null ? `M${point}h0` : `L${point}`;
    }),
  );
</script>

<span class="spark">
  <svg width={WIDTH} height={HEIGHT} role="img">
    <title>{texts.io.peak(texts.io.value(measure, highest(series)))}</title>
    <path d={line.join("")} />
  </svg>
  <span class="number">{texts.io.value(measure, values.at(-1))}</span>
</span>

<style>
  .spark {
    display: inline-flex;
    align-items: center;
    gap: var(--space-2);
    white-space: nowrap;
    vertical-align: middle;
  }
  svg {
    background: var(--hover);
  }
  path {
    fill: none;
    stroke: var(--accent);
    stroke-width: 1.5;
    stroke-linecap: round;
    stroke-linejoin: round;
  }
</style>
