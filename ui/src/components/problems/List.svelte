<!-- Problems, one line each. It needs no agent, so that the report of an audit can show it. -->
<script lang="ts">
  import type { Snippet } from "svelte";
  import { status, type Impact, type Problem } from "../../lib/status.svelte";
  import More from "../More.svelte";
  import Line from "./Line.svelte";

  interface Props {
    problems: Problem[];
    label: string;
    /** By default, those on all LUNs. */
    impacts?: Impact[] | undefined;
    /** Text instead of the action, while the details are closed. */
    below?: Snippet<[Problem]> | undefined;
    /** For paper: all details are open, and nothing can be clicked. */
    printed?: boolean;
    /** Buttons at the end of a line. */
    actions?: Snippet<[Problem]>;
    /** Further terms of the details. */
    more?: Snippet<[Problem]>;
  }
  let { problems, label, impacts, below, printed = false, actions, more }: Props = $props();
  let limit = $state(50);
  const shown = $derived(printed ? problems : problems.slice(0, limit));
  const stated = $derived(shown.flatMap(({ id }) => (impacts ?? status.impacts).find((own) => own.problem === id) ?? []));
</script>

{#if problems.length}
  <ul aria-label={label}>
    {#each shown as problem (`${problem.advice} ${problem.id} ${problem.mute?.subject}`)}
      {const place = $derived(stated.findIndex((own) => own.problem === problem.id))}
      <Line {problem} impact={stated[place]} above={stated.slice(0, place)} {printed} {actions} {more} {below} />
    {/each}
  </ul>
  <More bind:limit shown={shown.length} all={problems.length} />
{/if}

<style>
  ul {
    container-type: inline-size;
    list-style: none;
  }
  ul > :global(li + li) {
    border-top: 1px solid var(--line);
  }
</style>
