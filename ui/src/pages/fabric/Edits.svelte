<!-- What an admin knows about the selected parts: their name, and that they are the same hardware. Without any, the cluster's name. -->
<script lang="ts">
  import Field from "../../components/Field.svelte";
  import { post } from "../../lib/api";
  import { texts } from "../../lib/texts";
  import FormDialog from "./FormDialog.svelte";
  import type { Model } from "./model";

  let { model, chosen, ondone }: { model: Model; chosen: string[]; ondone: () => void } = $props();
  const t = texts.fabric.edits;
  const component = $derived(chosen[0] ?? "cluster");
  const stored = $derived(model.fabric.names[component] ?? "");
  let name = $derived(stored);
  const joinable = $derived(["array:", "controller:"].some((kind) => chosen.every((id) => id.startsWith(kind))));
  const joined = $derived(model.parts.get(component)?.joined?.map((id) => model.fabric.names[id] ?? id) ?? []);
  const rename = () => post("/cluster/multipath/fabric/name", { body: { component, name: name.trim() || null } });
</script>

<div class="controls">
  {#if chosen.length > 1}
    {#if joinable}
      <FormDialog verb={t.join} send={() => post("/cluster/multipath/fabric/join", { body: { arrays: chosen } })} {ondone}><p>{t.aboutJoin}</p></FormDialog>
    {/if}
  {:else if !component.startsWith("node:") && component !== "fabric:direct"}
    <FormDialog verb={chosen.length ? t.rename : t.renameCluster} send={rename} {ondone}>
      <Field label={t.name} hint={t.hint}>
        {#snippet children(control)}<input {...control} bind:value={name} maxlength="64" autocomplete="off" />{/snippet}
      </Field>
    </FormDialog>
    {#if joined.length}
      <FormDialog verb={t.split} send={() => post("/cluster/multipath/fabric/split", { body: { component } })} {ondone}><p>{t.aboutSplit(joined)}</p></FormDialog>
    {/if}
  {/if}
</div>
