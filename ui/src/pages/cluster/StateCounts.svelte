<!-- The number of LUNs in each state. A click filters by that state. -->
<script lang="ts">
  import StateWord from "../../components/StateWord.svelte";
  import { route } from "../../lib/route.svelte";
  import { status, WORST_FIRST, type State } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";

  let { chosen }: { chosen: State | null } = $props();

  const counts = $derived.by(() => {
    void status.version;
    const found = Object.fromEntries(WORST_FIRST.map((state) => [state, 0])) as Record<State, number>;
    for (const row of status.rows.values()) found[row.head["cluster-state"]]++;
    return found;
  });
</script>

<div class="counts" role="group" aria-label={texts.cluster.summary}>
  {#each WORST_FIRST as state (state)}
    <button
      type="button"
      class={[state, { none: counts[state] === 0 }]}
      aria-pressed={chosen === state}
      title={texts.meanings[state]}
      onclick={() => route.set({ state: chosen === state ? undefined : state })}
    >
      <StateWord {state} count={counts[state]} />
    </button>
  {/each}
</div>

<style>
  .counts {
    display: flex;
    flex-wrap: wrap;
    gap: 2px;
    margin-left: calc(-1 * var(--space-2));
  }
  button {
    padding: 3px var(--space-2);
    border: 1px solid transparent;
    border-radius: var(--radius);
  }
  button:hover {
    background: var(--hover);
  }
  button[aria-pressed="true"] {
    border-color: var(--accent);
    background: var(--accent-soft);
  }
  .none,
  .none :global(svg[viewBox]) {
    color: var(--text-dim);
  }
  /* The filters fit into one line. */
  @media (max-width: 1500px) {
    button {
      padding-inline: 5px;
    }
  }
  @media (max-width: 720px) {
    .counts {
      width: 100%;
    }
    .none[aria-pressed="false"] {
      display: none;
    }
  }
</style>
