<!-- The dialog that adds a route. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import Dialog from "../../components/Dialog.svelte";
  import Field from "../../components/Field.svelte";
  import Notice from "../../components/Notice.svelte";
  import { alerts, PROXMOX } from "../../lib/alerts.svelte";
  import { ApiError, post } from "../../lib/api";
  import { texts } from "../../lib/texts";

  let { onclose }: { onclose: () => void } = $props();
  const t = texts.alerts.add;
  /** The agent checks the URL in a new process. */
  const ADD_SECONDS = 40;
  const id = $props.id();
  let open = $state(true);
  let busy = $state(false);
  let why = $state("");
  let errors = $state.raw<Record<string, string>>({});
  let name = $state("");
  let url = $state(alerts.overview.found?.suggested ?? "");
  let onlyErrors = $state(false);
  let hours = $state<number | null>(null);

  $effect(() => {
    if (!open) onclose();
  });

  async function submit(event: SubmitEvent) {
    event.preventDefault();
    [busy, why, errors] = [true, "", {}];
    try {
      const body = { name: name.trim(), url: url.trim(), "only-errors": onlyErrors, "remind-hours": hours ?? 0 };
      await post("/cluster/multipath/alerts/routes", { body, seconds: ADD_SECONDS });
      open = false;
    } catch (error) {
      if (error instanceof ApiError) errors = error.errors;
      if (!Object.keys(errors).length) why = error instanceof Error ? error.message : String(error);
    } finally {
      busy = false;
    }
  }
</script>

<Dialog bind:open title={t.title}>
  <form id="{id}-form" onsubmit={submit}>
    <Field label={t.name} error={errors["name"]}>
      {#snippet children(control)}<input {...control} bind:value={name} autocomplete="off" required />{/snippet}
    </Field>
    <Field label={t.url} hint={url === PROXMOX ? t.proxmoxHint : t.hint} error={errors["url"]}>
      {#snippet children(control)}<input {...control} class="mono" bind:value={url} autocomplete="off" spellcheck="false" required />{/snippet}
    </Field>
    <label><input type="checkbox" bind:checked={onlyErrors} /> {t.onlyErrors}</label>
    <Field label={t.remind} hint={t.remindHint} error={errors["remind-hours"]}>
      {#snippet children(control)}<input {...control} type="number" min="1" max="8760" step="1" bind:value={hours} />{/snippet}
    </Field>
    {#if why}<Notice kind="error" title={t.refused}>{why}</Notice>{/if}
  </form>
  {#snippet actions()}
    <Button onclick={() => (open = false)}>{texts.cancel}</Button>
    <Button kind="primary" type="submit" form="{id}-form" disabled={busy}>{busy ? t.busy : t.verb}</Button>
  {/snippet}
</Dialog>
