<!-- The dialog that gives a LUN a name for pathfleet's texts. -->
<script lang="ts">
  import Field from "../../components/Field.svelte";
  import { post } from "../../lib/api";
  import type { Row } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import FormDialog from "../fabric/FormDialog.svelte";

  let { row }: { row: Row } = $props();
  const t = texts.fabric.edits;
  const stored = $derived(row.head.name ?? "");
  let name = $derived(stored);
  const send = () => post("/cluster/multipath/fabric/name", { body: { component: `lun:${row.wwid}`, name: name.trim() || null } });
</script>

<FormDialog verb={t.rename} {send}>
  <Field label={t.name} hint="{texts.detail.nameHint} {t.hint}">
    {#snippet children(control)}<input {...control} bind:value={name} maxlength="64" autocomplete="off" />{/snippet}
  </Field>
</FormDialog>
