<!-- The dialog that gives a LUN a name for pathfleet's texts. -->
<script lang="ts">
  import Field from "../../components/Field.svelte";
  import Notice from "../../components/Notice.svelte";
  import { post } from "../../lib/api";
  import { status, type Row } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import FormDialog from "../fabric/FormDialog.svelte";

  let { row }: { row: Row } = $props();
  const t = texts.fabric.edits;
  const stored = $derived(row.head.name ?? "");
  let name = $derived(stored);
  const isTyped = (word: string) => word.toLowerCase() === name.trim().toLowerCase();
  const other = $derived([...status.rows.values()].find((lun) => lun.wwid !== row.wwid && [lun.name, ...lun.head.storages].some(isTyped)));
  const send = () => post("/cluster/multipath/fabric/name", { body: { component: `lun:${row.wwid}`, name: name.trim() || null } });
</script>

<FormDialog verb={t.rename} {send}>
  <Field label={t.name} hint="{texts.detail.nameHint} {t.hint}">
    {#snippet children(control)}<input {...control} bind:value={name} maxlength="64" autocomplete="off" />{/snippet}
  </Field>
  {#if other}<Notice kind="warning">{texts.detail.nameTaken(other.wwid)}</Notice>{/if}
</FormDialog>
