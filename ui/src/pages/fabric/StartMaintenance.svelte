<!-- Opens a maintenance window for the parts of an answer. An unsafe one needs a further confirmation. -->
<script lang="ts">
  import Commands from "../../components/Commands.svelte";
  import Field from "../../components/Field.svelte";
  import Notice from "../../components/Notice.svelte";
  import { post, type Schema } from "../../lib/api";
  import { texts } from "../../lib/texts";
  import FormDialog from "./FormDialog.svelte";
  import Hours from "./Hours.svelte";
  import { isSafe, type Work } from "./job";

  /** `before`: the window of the previous part, whose reason is offered again. */
  let { impact, subject, before, onstarted }: { impact: Schema["Impact"]; subject: string; before: Work | undefined; onstarted: (work: Work) => void } = $props();
  const t = texts.maintenance;
  let hours = $state(2);
  let reason = $state("");
  let force = $state(false);
  const safe = $derived(isSafe(impact));
  let noGuests = $state(false);
  const hasNode = $derived(impact.components.some((each) => each.startsWith("node:")));
  /** A text, so that a new answer for the same parts needs no new preview. */
  const ids = $derived(impact.components.join("|"));
  const body = $derived({ components: ids.split("|"), seconds: Math.round((hours || 1) * 3600), force: false, "no-guests": noGuests, "dry-run": false });
  let previewed: readonly string[] = [];

  async function preview() {
    const work = await post("/cluster/multipath/maintenance", { body: { ...body, reason: "preview", "dry-run": true } });
    previewed = work.warnings;
    return work;
  }

  /** Start the window, and pass it on with the warnings that the preview lacked. */
  async function send() {
    const work = await post("/cluster/multipath/maintenance", { body: { ...body, reason, force: force && !safe } });
    onstarted({ ...work, warnings: work.warnings.filter((text) => !previewed.includes(text)) });
  }
</script>

<FormDialog verb={t.start} kind={safe ? "primary" : "plain"} onopen={() => ([force, reason] = [false, reason || (before?.reason ?? "")])} {send}>
  <p><strong>{subject}</strong></p>
  <p>{t.about}</p>
  <Hours bind:hours />
  <Field label={t.reason}>
    {#snippet children(control)}<input {...control} bind:value={reason} maxlength="200" autocomplete="off" required />{/snippet}
  </Field>
  {#await preview()}
    <p class="dim">{texts.loading}</p>
  {:then found}
    {#if found.ports.length}
      <details>
        <summary>{t.covers(found.ports.length)}</summary>
        {found.ports.join(", ")}
      </details>
    {/if}
    {#each found.warnings as text (text)}<Notice kind="warning"><Commands {text} /></Notice>{/each}
  {:catch error}
    <Notice kind="warning" title={t.unchecked}>{error.message}</Notice>
  {/await}
  {#if impact["recent-failures"]?.length}<Notice kind="warning">{impact.summary}</Notice>{/if}
  {#if hasNode}<label><input type="checkbox" bind:checked={noGuests} /> {t.noGuests}</label>{/if}
  {#if !safe}
    <Notice kind="error">{impact.summary || texts.fabric.reason(impact.reason)} {impact.cautions?.join(" ")}</Notice>
    <label><input type="checkbox" bind:checked={force} required /> {t.forceStart}</label>
  {/if}
</FormDialog>
