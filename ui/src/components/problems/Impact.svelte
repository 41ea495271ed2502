<!-- What one problem means for LUNs and guests. `full`: with the disclaimers, and with what the rows `above` state. -->
<script lang="ts">
  import { clock } from "../../lib/clock.svelte";
  import { status, type Impact } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";

  let { impact, above = [], full = false }: { impact: Impact; above?: Impact[]; full?: boolean } = $props();
  const t = texts.problems;
  const titles = (ids: string[]) => status.problems.filter(({ id }) => ids.includes(id)).map(({ title }) => title);
  const linesOf = (row: Impact) => row["harm-once"] ?? row.harm;
  /** Each outage has its own deadline, so it never counts as a repetition. */
  const states = (row: Impact, line: Impact["harm"][number]) =>
    line.kind !== "no-path" && linesOf(row).some(({ text }) => text === line.text);
  const partners = $derived(titles(impact["together-with"]));
  const alike = $derived(full ? [] : above.filter((row) => linesOf(impact).some((line) => states(row, line))));
  const lines = $derived(linesOf(impact).filter((line) => !alike.some((row) => states(row, line))));
  const queue = $derived.by(() => {
    const until = impact["queued-until"];
    if (impact["queued-indefinitely"]) return t.queue.endless;
    if (until === null) return impact["io-fails"] ? t.queue.fails : impact.queued ? t.queue.queued : "";
    const seconds = Math.round(until - clock.now / 1000);
    const countdown = impact["deadline-unknown"] && seconds > 0 ? t.queue.partly(seconds) : t.queue.countdown(seconds);
    return impact["io-fails"] ? `${t.queue.someFails} ${countdown}` : countdown;
  });
</script>

<div role="group" aria-label={t.harm}>
  {#each lines as { severity, kind, text, brief }, place (place)}
    <p class={{ error: severity === "error" }}>
      {full ? text : brief || text}{#if kind === "no-path" && queue}. <span class="number" role="timer">{queue}</span>{/if}
    </p>
    {#if kind === "no-path" && partners.length}
      <p>{t.together(impact["took-last-path"] ? t.shares.last : t.shares.equal, partners)}</p>
    {/if}
  {/each}
  {#if partners.length && !lines.some(({ kind }) => kind === "no-path")}<p class="dim">{t.together(t.shares.earlier, partners)}</p>{/if}
  {#if alike.length}<p class="dim">{t.together(t.shares.same, titles(alike.map(({ problem }) => problem)))}</p>{/if}
</div>

<style>
  .error {
    color: var(--failed);
  }
</style>
