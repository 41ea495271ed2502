<!-- The sign-in form, or the page of the current address. -->
<script lang="ts">
  import Results from "./components/change/Results.svelte";
  import Commands from "./components/Commands.svelte";
  import Header from "./components/Header.svelte";
  import Notice from "./components/Notice.svelte";
  import Accept from "./components/problems/Accept.svelte";
  import Unmute from "./components/problems/Unmute.svelte";
  import SignIn from "./components/SignIn.svelte";
  import { get } from "./lib/api";
  import { feed } from "./lib/feed.svelte";
  import { time } from "./lib/format";
  import { isStoreLost } from "./lib/health.svelte";
  import { lab } from "./lib/lab.svelte";
  import { markOld } from "./lib/old";
  import { pages } from "./lib/pages";
  import { accepting } from "./lib/problems.svelte";
  import { Question } from "./lib/question.svelte";
  import { route } from "./lib/route.svelte";
  import { session } from "./lib/session.svelte";
  import { status } from "./lib/status.svelte";
  import { texts } from "./lib/texts";
  import { unsaved } from "./pages/configuration/draft.svelte";

  const page = $derived(pages[route.parts[0] ?? "cluster"]);

  markOld(() => feed.isLost);
  // the status has the first causes
  new Question(async () => void (status.causes = (await get("/cluster/multipath/causes")).causes), {
    state: () => [feed.causes],
    every: Infinity,
  }).follow({ when: () => session.state === "in" && feed.causes > 0 });
  lab.question.follow({ when: () => session.state === "in" && session.may("admin") });

  void session.resume();
  $effect(() => (session.state === "in" ? feed.start() : undefined));
  $effect(() => {
    document.title = [session.state === "in" && status.summary, page?.title, session.state === "in" && status.name, texts.product]
      .filter(Boolean)
      .join(" · ");
  });
</script>

<svelte:window
  onhashchange={() => (accepting.problem = accepting.undoing = null)}
  onbeforeunload={(event) => unsaved() && event.preventDefault()}
/>

{#if session.state === "in"}
  {#key session.who?.name}
    <div class={["frame", { old: feed.state === "lost" }]}>
      <Header />
      {#if feed.isLost || status.warnings.length}
        <div class="notices">
          {#if feed.isLost}<Notice kind="error" title={texts.feed.lostLong(feed.since === null ? null : time(feed.since))}>
              {feed.why}
            </Notice>{/if}
          {#if isStoreLost()}
            <Notice kind="warning" title={texts.feed.noStore}>
              <Commands text={texts.feed.withoutStore} />
              <details>
                <summary>{texts.problems.details}</summary>{#each status.warnings as warning (warning)}<p>{warning}</p>{/each}
              </details>
            </Notice>
          {:else}
            {#each status.warnings as warning (warning)}<Notice kind="warning" why={warning} />{/each}
          {/if}
        </div>
      {/if}
      <Results />
      <main id="content" tabindex="-1">
        {#if page}<page.component />{:else}<p class="notices">{texts.notFound}</p>{/if}
      </main>
    </div>
    {#if accepting.undoing}<Unmute undoing={accepting.undoing} onclose={() => (accepting.undoing = null)} />{/if}
    {#if accepting.problem}<Accept problem={accepting.problem} onclose={() => (accepting.problem = null)} />{/if}
  {/key}
{:else if session.state !== "asking"}
  <SignIn />
{/if}

<style>
  .frame {
    display: flex;
    flex-direction: column;
    height: 100%;
  }
  /* Old data is never green. */
  .old {
    --optimal: var(--unknown);
    --optimal-soft: var(--unknown-soft);
  }
  main {
    flex: 1;
    min-height: 0;
    overflow: auto;
    outline: none;
  }
  .notices {
    display: grid;
    gap: var(--space-1);
    padding: var(--space-3) var(--gutter) 0;
  }
</style>
