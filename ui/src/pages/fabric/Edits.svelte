<!-- What an admin knows about the selected parts: their name, and that they are the same hardware. Without any, the cluster's name. -->
<script lang="ts">
  import ChangeButton from "../../components/change/ChangeButton.svelte";
  import NameButton from "../../components/change/NameButton.svelte";
  import { wish } from "../../lib/api";
  import { Change } from "../../lib/change.svelte";
  import { texts } from "../../lib/texts";
  import type { Model } from "./model";

  let { model, chosen, ondone }: { model: Model; chosen: string[]; ondone: () => void } = $props();
  const t = texts.fabric.edits;
  const component = $derived(chosen[0] ?? "cluster");
  const stored = $derived(model.fabric.names[component] ?? "");
  const joinable = $derived(["array:", "controller:"].some((kind) => chosen.every((id) => id.startsWith(kind))));
  const join = new Change(() => wish("post", "/cluster/multipath/fabric/join", { arrays: chosen }));
  const split = new Change(() => wish("post", "/cluster/multipath/fabric/split", { component }));
</script>

<div class="controls">
  {#if chosen.length > 1}
    {#if joinable}
      <ChangeButton verb={t.join} change={join} onsaved={ondone}><p>{t.aboutJoin}</p></ChangeButton>
    {/if}
  {:else if !component.startsWith("node:") && component !== "fabric:direct"}
    {#key component}<NameButton
        {component}
        {stored}
        verb={chosen.length ? t.rename : t.renameCluster}
        hint={t.hint}
        onsaved={ondone}
      />{/key}
    {#if model.parts.get(component)?.joined?.length}
      <ChangeButton verb={t.split} change={split} onsaved={ondone} />
    {/if}
  {/if}
</div>
