<!-- An open maintenance window with the paths that are not back. -->
<script lang="ts">
  import Commands from "../../components/Commands.svelte";
  import Notice from "../../components/Notice.svelte";
  import { post, type Schema } from "../../lib/api";
  import { moment } from "../../lib/format";
  import { session } from "../../lib/session.svelte";
  import { texts } from "../../lib/texts";
  import FormDialog from "./FormDialog.svelte";
  import Hours from "./Hours.svelte";

  let { work, ondone }: { work: Schema["MaintenanceWindow"]; ondone: () => void } = $props();
  const t = texts.maintenance;
  let hours = $state(1);
  let force = $state(false);
  const progress = $derived(t.progress(work["paths-back"], work.paths));
  // a link without paths can be missing too, and then the bar must not be full
  const bar = $derived(Math.min(work["paths-back"], work.missing.length ? work.paths * 0.95 : work.paths));
  const remark = $derived(work.missing.length ? t.unseen : work["was-down"] ? "" : t.notDown);
  const extend = () => post("/cluster/multipath/maintenance/extend", { body: { id: work.id, seconds: hours * 3600 } });
  const end = () => post("/cluster/multipath/maintenance/end", { body: { id: work.id, force } as Schema["EndedWindow"] });
</script>

<section class={work.state} aria-label={t.of(work.subject)}>
  <p>
    <strong>{t.of(work.subject)}</strong>
    {work.reason} <span class="dim">{t.by(work.author, moment(work.until), work.state === "overdue")}</span>
  </p>
  <label><progress value={bar} max={work.paths || 1}></progress> {progress}</label>
  {#if remark}<span class="dim">{remark}</span>{/if}
  {#if session.may("operator")}
    <FormDialog verb={t.extend} send={extend} {ondone}><Hours bind:hours /></FormDialog>
    <FormDialog verb={t.end} send={end} {ondone}>
      <p>{progress}. {t.aboutEnd}</p>
      {#if work.unverified?.length}<Notice kind="warning">{t.unverified(work.unverified)}</Notice>{/if}
      {#each work.warnings as text (text)}<Notice kind="warning"><Commands {text} /></Notice>{/each}
      {#if !work["was-down"]}
        <Notice kind="warning">{t.aboutNotDown}</Notice>
        <label><input type="checkbox" required /> {t.confirmNotDown}</label>
      {/if}
      <label><input type="checkbox" bind:checked={force} /> {t.forceEnd}</label>
    </FormDialog>
  {/if}
  {#if work.missing.length}
    <details>
      <summary>{t.missing}</summary>
      <ul>
        {#each work.missing as each, place (place)}<li>{each.text}</li>{/each}
      </ul>
    </details>
  {/if}
</section>

<style>
  section {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--space-1) var(--space-3);
    padding: var(--space-2) var(--space-4);
    border-bottom: 1px solid var(--line);
    background: var(--accent-soft);
    overflow-wrap: anywhere;
  }
  .overdue {
    background: var(--degraded-soft);
  }
  section > p {
    flex: 1 1 20rem;
  }
  strong {
    display: block;
  }
  progress {
    accent-color: var(--accent);
  }
  details {
    width: 100%;
  }
  summary {
    cursor: pointer;
  }
  ul {
    list-style: none;
  }
</style>
