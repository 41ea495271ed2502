<!-- All mutes that have not ended, including those that cover no problem now. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import Notice from "../../components/Notice.svelte";
  import MuteText from "../../components/problems/MuteText.svelte";
  import { get } from "../../lib/api";
  import { clock } from "../../lib/clock.svelte";
  import { changed, unmute } from "../../lib/problems.svelte";
  import { Question } from "../../lib/question.svelte";
  import { session } from "../../lib/session.svelte";
  import { status, type Mute } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import AddMute from "./AddMute.svelte";

  const t = texts.problems.mutes;
  const stored = new Question(() => get("/cluster/multipath/doctor/mutes"));
  let adding = $state(false);
  let why = $state("");
  const may = $derived(session.may("operator"));
  const mutes = $derived(stored.found?.filter(({ until }) => until * 1000 > clock.now));
  const unmuted = $derived(status.all.filter(({ mute }) => !mute));
  const where = ({ subject }: Mute) => (subject === null ? t.scope(null) : status.nameOf(subject));

  $effect(() => {
    void status.all;
    void stored.ask();
  });

  async function undo(mute: Mute) {
    why = await unmute(mute);
    await stored.ask();
  }
  function added(done: boolean) {
    adding = false;
    if (done) changed(), void stored.ask();
  }
</script>

<section>
  <header>
    <h2>{t.title}</h2>
    {#if may && unmuted.length}<Button onclick={() => (adding = true)}>{t.open}</Button>{/if}
  </header>
  {#if stored.why}<Notice kind="error" title={t.unread}>{stored.why}</Notice>{/if}
  {#if why}<Notice kind="error" title={texts.problems.refused}>{why}</Notice>{/if}
  {#if mutes?.length}
    <ul aria-label={t.title}>
      {#each mutes as mute (`${mute.code} ${mute.subject}`)}
        <li>
          <span><span class="mono">{mute.code}</span> {where(mute)}<br /><MuteText {mute} subject={mute.subject} /></span>
          {#if may}
            <Button aria-label={texts.problems.verbOf(texts.problems.undo, `${mute.code} ${where(mute)}`)} onclick={() => undo(mute)}>{texts.problems.undo}</Button>
          {/if}
        </li>
      {/each}
    </ul>
  {:else if mutes && !stored.why}
    <p class="dim">{t.none}</p>
  {/if}
</section>
{#if adding}<AddMute problems={unmuted} onclose={added} />{/if}

<style>
  li {
    display: flex;
    justify-content: space-between;
    align-items: center;
    gap: var(--space-3);
    padding: var(--space-1) 0;
    border-top: 1px solid var(--line);
    overflow-wrap: anywhere;
  }
  li > :global(button) {
    flex: none;
  }
</style>
