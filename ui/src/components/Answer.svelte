<!-- The answer to a question, or its error. One that may be out of date is gray and dated, and nothing in it is "optimal". -->
<script lang="ts" generics="T">
  import type { Snippet } from "svelte";
  import { feed } from "../lib/feed.svelte";
  import { time } from "../lib/format";
  import { markOld } from "../lib/old";
  import type { Answered } from "../lib/question.svelte";
  import { texts } from "../lib/texts";
  import Notice from "./Notice.svelte";

  /** `title`: that of an error. Without one, the caller shows the error and the wait for the first answer. */
  let { of, title, children }: { of: Answered<T>; title?: string; children: Snippet<[NonNullable<T>]> } = $props();
  const isOld = markOld(() => Boolean(of.doubt));
</script>

<!-- The top of the page reports a lost connection once. -->
{#if title && of.why && feed.state !== "lost"}<Notice kind="error" {title} why={of.why} />{/if}
{#if of.found}
  {#if isOld()}<p class="dim">{texts.feed.old(time(of.time))}</p>{/if}
  <div class={{ old: isOld() }}>{@render children(of.found)}</div>
{:else if title && !of.why}
  <p class="dim">{texts.loading}</p>
{:else if title && feed.state === "lost"}
  <p class="dim">{title}</p>
{/if}

<style>
  div {
    display: contents;
  }
  div > :global(:is(p, ul)) {
    overflow-wrap: anywhere;
  }
  .old > :global(:not(dialog)) {
    color: var(--text-dim);
    filter: grayscale(1);
  }
</style>
