<!-- The charts of a guest or LUN. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import { when } from "../../lib/outages.svelte";
  import { texts } from "../../lib/texts";
  import { followLoadHistory, type Measure } from "../../lib/traffic.svelte";
  import Charts from "../io/Charts.svelte";
  import { timesOf } from "../io/lines";
  import { loadLines, migrations } from "./figures";

  interface Props {
    kind: "guest" | "lun";
    name: string;
    /** Chooses among guests with one name, or limits a LUN to the I/O of that node. */
    node: string | undefined;
    /** Further controls. */
    children?: Snippet;
  }
  let { kind, name, node, children }: Props = $props();
  const t = texts.load;
  let span = $state("hour");
  const history = followLoadHistory(() => ({ name, node, span }));
  const { found } = $derived(history);
  const series = $derived(found?.series ?? []);
  const times = $derived(found && series.some(Boolean) ? timesOf(found, series.length) : []);
  const moves = $derived(kind === "guest" ? migrations(found?.nodes ?? []) : []);
  const lastMove = $derived(moves.at(-1));
  const isMove = $derived(times.map((_, place) => moves.some((move) => move.place === place)));
  const marks = $derived([{ label: t.move, color: "var(--accent)", soft: "var(--accent-soft)", bar: 4, isAt: isMove }]);

  const linesOf = (measure: Measure) =>
    loadLines(series, measure, kind === "lun" && measure === "latency" ? ["read", "write", "queue"] : ["read", "write"]);

  function remarkAt(place: number): string {
    const busiest = found?.nodes[place];
    const isOnlyNodeAsked = kind === "lun" && node;
    return busiest && !isOnlyNodeAsked ? t.where[kind](busiest) : "";
  }
</script>

<Charts bind:span {history} {times} {linesOf} {marks} {remarkAt}>
  {#snippet choices()}{@render children?.()}{/snippet}
  {#if lastMove}<p>{t.moved(lastMove.from, lastMove.to, when(times[lastMove.place]!))}</p>{/if}
</Charts>
