<!-- Extends or ends an open window. The server checks the paths again. -->
<script lang="ts">
  import Commands from "../../components/Commands.svelte";
  import Notice from "../../components/Notice.svelte";
  import { post, type Schema } from "../../lib/api";
  import { texts } from "../../lib/texts";
  import FormDialog from "./FormDialog.svelte";
  import Hours from "./Hours.svelte";
  import type { Work } from "./job";

  /** `isDue`: the end is the next step. */
  let { work, warnings, isDue, ondone }: { work: Work; warnings: readonly string[]; isDue: boolean; ondone: () => void } = $props();
  const t = texts.maintenance;
  let hours = $state(1);
  let force = $state(false);
  let neverDown = $state(false);
  const extend = () => post("/cluster/multipath/maintenance/extend", { body: { id: work.id, seconds: hours * 3600 } });
  const end = () => post("/cluster/multipath/maintenance/end", { body: { id: work.id, force, "expect-outage": !neverDown } as Schema["EndedWindow"] });
</script>

<FormDialog verb={t.end} kind={isDue ? "primary" : "plain"} onopen={() => (force = neverDown = false)} send={end} {ondone}>
  <p><strong>{t.of(work.subject)}</strong></p>
  <p>{t.aboutEnd}</p>
  {#if work.unverified?.length}<Notice kind="warning">{t.unverified(work.unverified)}</Notice>{/if}
  {#each warnings as text (text)}<Notice kind="warning"><Commands {text} /></Notice>{/each}
  {#if !work["was-down"]}
    <Notice kind="warning">{t.aboutNotDown}</Notice>
    <label><input type="checkbox" bind:checked={neverDown} required /> {t.confirmNotDown}</label>
  {/if}
  {#if !isDue || force}<label><input type="checkbox" bind:checked={force} /> {t.forceEnd}</label>{/if}
</FormDialog>
<FormDialog verb={t.extend} send={extend} {ondone}><Hours bind:hours /></FormDialog>
