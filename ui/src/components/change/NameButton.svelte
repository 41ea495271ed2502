<!-- The dialog that names the cluster, a component or a LUN. Each opening starts from the `stored` name. -->
<script lang="ts">
  import { wish } from "../../lib/api";
  import { Change } from "../../lib/change.svelte";
  import { texts } from "../../lib/texts";
  import Input from "../Input.svelte";
  import Notice from "../Notice.svelte";
  import ChangeButton from "./ChangeButton.svelte";

  type Props = { component: string; stored: string; verb: string; hint: string; onsaved?: () => void };
  let { component, stored, hint, ...button }: Props = $props();
  const t = texts.fabric.edits;
  let name = $state("");
  let storedAtOpening = $state("");
  const change = new Change(() => wish("post", "/cluster/multipath/fabric/name", { component, name: name.trim() || null }), {
    quick: true,
  });
</script>

<ChangeButton
  {...button}
  {change}
  draft={[`name ${component}`, () => ({ name }), (kept) => ({ name } = kept)]}
  onopen={() => (name = storedAtOpening = stored)}
>
  <Input label={t.name} {hint} error={change.errors["name"]} bind:value={name} maxlength={64} />
  {#if stored !== storedAtOpening && stored !== name.trim()}<Notice kind="warning">{t.overtaken(stored)}</Notice>{/if}
</ChangeButton>
