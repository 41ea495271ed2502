<!-- Whether anything is wrong: the worst problems with their impact, or else the evidence that nothing is. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import Glyph from "../../components/Glyph.svelte";
  import Harm from "../../components/problems/Harm.svelte";
  import LiveList from "../../components/problems/LiveList.svelte";
  import { feed } from "../../lib/feed.svelte";
  import { isWindow, verdict } from "../../lib/health.svelte";
  import { link, route } from "../../lib/route.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import Evidence from "./Evidence.svelte";
  import Load from "./Load.svelte";

  let { chosen }: { chosen: string | null } = $props();

  const SHOWN = 4;
  const t = texts.problems;
  /** Planned work is no problem, but it explains cells of the matrix. */
  const problems = $derived([
    ...status.counted,
    ...status.problems.filter((problem) => (problem.cause || isWindow(problem)) && !problem.mute && problem.severity === "info"),
  ]);
  const muted = $derived(status.all.filter((each) => each.mute && !each.advice).length);
  /** The list of guests beside it makes the card higher than a few lines need. */
  const hasRoom = $derived(problems.length === 1 && status.harm.some(({ guests }) => guests?.length));
  const urgent = $derived(status.openAdvice.filter(({ severity }) => severity !== "info").length);
  const { sign, text } = $derived(verdict(feed.state === "lost"));
</script>

<section class="card" aria-label={t.title}>
  <header>
    <h2><span class="sign" style:background="var(--{sign}-soft, var(--accent-soft))"><Glyph state={sign} /></span>{text}</h2>
    <div class="links">
      <Load />
      {#if status.gaps.length}<a href={link(["problems"])}>{texts.overview.gaps(status.gaps.length)}</a>{/if}
      {#if status.openAdvice.length}
        <a class="signed" href={link(["problems"])}>
          {#if urgent}<Glyph state="degraded" />{/if}{t.suggestions(status.openAdvice.length, urgent)}
        </a>
      {/if}
      <a href={link(["problems"])}>{t.others(Math.max(0, problems.length - SHOWN), muted)}</a>
    </div>
  </header>
  <Harm {problems} limit={SHOWN}>
    {#snippet list(some)}
      <LiveList problems={some} label={t.title}>
        {#snippet extra(problem)}
          {const cause = $derived(status.causeOf(problem))}
          {#if cause?.luns.length}
            <Button
              kind="quiet"
              aria-label={t.verbOf(t.only, problem.title)}
              aria-pressed={chosen === cause.id}
              onclick={() => route.set({ cause: chosen === cause.id ? undefined : cause.id })}
            >
              {t.only}
            </Button>
          {/if}
        {/snippet}
      </LiveList>
    {/snippet}
  </Harm>
  {#if status.known && (!problems.length || hasRoom)}<Evidence />{/if}
</section>

<style>
  section {
    display: flex;
    flex-direction: column;
    gap: var(--space-2);
    padding: var(--space-3) var(--gutter);
  }
  header,
  .links {
    display: flex;
    flex-wrap: wrap;
    justify-content: space-between;
    align-items: center;
    gap: var(--space-2) var(--space-4);
  }
  h2 {
    display: flex;
    align-items: center;
    gap: var(--space-3);
    font-size: var(--text-xl);
    overflow-wrap: anywhere;
  }
  .sign {
    display: flex;
    padding: 9px;
    border-radius: 50%;
  }
  .sign :global(svg) {
    width: 18px;
    height: 18px;
  }
  section :global(button[aria-pressed="true"]) {
    background: var(--accent-soft);
  }
</style>
