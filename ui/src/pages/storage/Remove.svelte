<!-- The dialog that removes a storage and keeps its data. -->
<script lang="ts">
  import { onMount } from "svelte";
  import Notice from "../../components/Notice.svelte";
  import { del } from "../../lib/api";
  import { Question } from "../../lib/question.svelte";
  import { link } from "../../lib/route.svelte";
  import { texts } from "../../lib/texts";
  import Act from "./Act.svelte";
  import { SLOW_SECONDS, type Storage } from "./known.svelte";

  let { storage, onclose }: { storage: Storage; onclose: (done: boolean) => void } = $props();
  const t = texts.storage.remove;
  const name = $derived(storage["storage"] ?? "");
  const steps = $derived([t.leaves(name), storage["type"] === "lvm" ? t.group(storage["vgname"] ?? "") : t.luns, t.refused]);
  const preview = new Question(() => del("/storage/{storage}", { path: { storage: name }, query: { "dry-run": true }, seconds: SLOW_SECONDS }));
  const uses = $derived(preview.found?.slice(1) ?? []);
  const effect = $derived(preview.found?.[0]?.what);
  onMount(preview.ask);

  async function run() {
    await del("/storage/{storage}", { path: { storage: name }, query: { digest: storage["digest"] } });
    location.hash = link(["storage"]);
  }
</script>

<Act title={t.title(name)} {steps} verb={t.verb} {run} {onclose} ready={!preview.asking}>
  {#if preview.asking}<p class="dim">{texts.loading}</p>{/if}
  {#if preview.why}<p class="dim">{preview.why}</p>{/if}
  {#if effect}<p>{t.effect(effect)}</p>{/if}
  {#if uses.length}
    <Notice kind="warning" title={t.inUse}>{#each uses as { node, what }, at (at)}<div>{node ? `${node}: ${what}` : what}</div>{/each}</Notice>
  {/if}
</Act>
