<!-- The settings of a storage. -->
<script lang="ts">
  import { untrack } from "svelte";
  import ChangeDialog from "../../components/change/ChangeDialog.svelte";
  import Input from "../../components/Input.svelte";
  import { wish, type Fields } from "../../lib/api";
  import { Change } from "../../lib/change.svelte";
  import { texts } from "../../lib/texts";
  import type { Storage } from "./known.svelte";

  let { storage, onclose }: { storage: Storage; onclose: (done: boolean) => void } = $props();
  const t = texts.storage.settings;
  const name = $derived(storage["storage"] ?? "");
  const isLvm = $derived(storage["type"] === "lvm");
  const before = untrack(() => storage);
  let nodes = $state(before["nodes"] ?? "");
  let content = $state(before["content"] ?? "");
  let disable = $state(before["disable"] === "1");
  let saferemove = $state(before["saferemove"] === "1");

  const list = (text: string) =>
    text
      .split(/[,;\s]+/)
      .filter(Boolean)
      .join(",");
  const values = () => ({ nodes: list(nodes), content: list(content), disable, saferemove });
  let first = $state.raw<Fields>(values());

  // Only edited properties are sent, so the changes of others stay. The plan shows the values that they replace.
  const change = new Change(() => {
    const edited = Object.entries(values()).filter(([key, value]) => value !== first[key]);
    const deleted = edited.filter(([, value]) => !value).map(([key]) => key);
    const fields = { ...Object.fromEntries(edited.filter(([, value]) => value)), delete: deleted.join(",") };
    return edited.length ? wish("put", "/storage/{storage}", fields, { path: { storage: name } }) : null;
  });
  const { errors } = $derived(change);
</script>

<ChangeDialog
  {change}
  draft={[
    t.title(name),
    () => ({ nodes, content, disable, saferemove, first }),
    (kept) => ({ nodes, content, disable, saferemove, first } = kept),
  ]}
  title={t.title(name)}
  verb={t.verb}
  {onclose}
>
  <Input label={texts.storage.nodes} hint={t.nodesHint} error={errors["nodes"]} bind:value={nodes} spellcheck="false" />
  <Input label={t.content} hint={t.contentHint} error={errors["content"]} bind:value={content} spellcheck="false" />
  <label><input type="checkbox" bind:checked={disable} /> {t.disable}</label>
  {#if isLvm}<label><input type="checkbox" bind:checked={saferemove} /> {t.saferemove}</label>{/if}
</ChangeDialog>
