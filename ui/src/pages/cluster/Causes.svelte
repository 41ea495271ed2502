<!-- What is broken, the worst first. A click on a cause shows only its LUNs and nodes. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import CauseText from "../../components/CauseText.svelte";
  import FabricLink from "../../components/FabricLink.svelte";
  import { link, route } from "../../lib/route.svelte";
  import { session } from "../../lib/session.svelte";
  import { status, type Problem } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import MuteDialog from "../doctor/MuteDialog.svelte";

  let { chosen }: { chosen: string | null } = $props();

  const SHOWN = 4;
  const t = texts.cluster.causes;
  let all = $state(false);
  let muting = $state.raw<Problem | null>(null);
  const problems = $derived(new Map(status.problems.map((each) => [each.cause, each])));
  const causes = $derived(status.causes.filter(({ id }) => !problems.get(id)?.mute));
  const muted = $derived(status.causes.length - causes.length);
  const affected = $derived([
    new Set(causes.flatMap((cause) => cause.luns)).size,
    new Set(causes.flatMap((cause) => cause.nodes)).size,
  ] as const);
</script>

{#if status.causes.length}
  <section aria-labelledby="causes">
    <h2 id="causes">
      {t.title(causes.length)} <span class="dim">{t.affected(...affected)}</span>
      {#if muted}<a href={link(["doctor"])}>{t.muted(muted)}</a>{/if}
    </h2>
    <ul>
      {#each all ? causes : causes.slice(0, SHOWN) as cause (cause.id)}
        {@const problem = problems.get(cause.id)}
        <li>
          {#if cause.luns.length}
            <button
              type="button"
              aria-pressed={chosen === cause.id}
              title={t.only}
              onclick={() => route.set({ cause: chosen === cause.id ? undefined : cause.id })}
            >
              <CauseText {cause} titled wide />
            </button>
          {:else}
            <CauseText {cause} titled wide />
          {/if}
          <span class="actions">
            <FabricLink {cause} />
            {#if session.may("operator") && problem?.kind === "cause"}
              <Button kind="quiet" aria-label={t.muteOf(cause.title)} onclick={() => (muting = problem)}>{texts.doctor.mute.open}</Button>
            {/if}
          </span>
        </li>
      {/each}
    </ul>
    {#if causes.length > SHOWN}
      <Button kind="quiet" aria-expanded={all} onclick={() => (all = !all)}>{all ? t.fewer : t.more(causes.length - SHOWN)}</Button>
    {/if}
  </section>
{/if}
{#if muting}
  <MuteDialog finding={muting} onclose={() => (muting = null)} />
{/if}

<style>
  section {
    flex: none;
    max-height: 50%;
    padding: var(--space-2) var(--space-4) var(--space-1);
    overflow: auto;
    border-bottom: 1px solid var(--line);
    background: var(--surface);
  }
  h2 {
    margin-bottom: var(--space-1);
    font-size: var(--text-l);
  }
  h2 :is(span, a) {
    margin-right: var(--space-2);
    font-size: var(--text-m);
    font-weight: 400;
  }
  ul {
    container-type: inline-size;
    list-style: none;
  }
  li {
    display: grid;
    grid-template-columns: minmax(0, 1fr) auto;
    align-items: start;
    gap: var(--space-3);
    padding: 3px 0;
    border-top: 1px solid var(--line);
  }
  li > :global(.cause) {
    padding: 1px var(--space-1);
  }
  button {
    padding: 1px var(--space-1);
    border: 0;
    border-radius: var(--radius);
    background: none;
    text-align: left;
    cursor: pointer;
  }
  button:hover :global(strong) {
    text-decoration: underline;
  }
  button[aria-pressed="true"] {
    background: var(--accent-soft);
  }
  .actions {
    display: flex;
    align-items: center;
    gap: var(--space-1);
    white-space: nowrap;
  }
  @media (max-width: 720px) {
    section {
      max-height: none;
      padding-inline: var(--space-2);
    }
    li {
      display: block;
    }
    .actions {
      margin-left: calc(16px + var(--space-2));
    }
  }
</style>
