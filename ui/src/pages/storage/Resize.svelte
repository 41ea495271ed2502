<!-- The form that grows a volume. -->
<script lang="ts">
  import Field from "../../components/Field.svelte";
  import Commands from "../../components/Commands.svelte";
  import Notice from "../../components/Notice.svelte";
  import { put } from "../../lib/api";
  import { bytes } from "../../lib/format";
  import { texts } from "../../lib/texts";
  import Act from "./Act.svelte";
  import { bytesOf, SLOW_SECONDS, type Storage, type Volume } from "./known.svelte";

  interface Props {
    storage: Storage;
    node: string;
    volume: Volume;
    onclose: (done: boolean) => void;
  }
  let { storage, node, volume, onclose }: Props = $props();
  const t = texts.storage.resize;
  let size = $state("");
  const wanted = $derived(bytesOf(size.trim()));
  const shrinks = $derived(wanted !== null && volume.size !== null && wanted <= volume.size);
  const steps = $derived([t.grows(volume.volid, bytes(volume.size), wanted === null ? t.size : bytes(wanted)), t.others, t.inside, t.never]);

  const run = (without: string[], dry = false) =>
    put("/nodes/{node}/storage/{storage}/content/{volume}", {
      path: { node, storage: storage["storage"] ?? "", volume: volume.volid.replace(/^[^:]*:/, "") },
      body: { size: size.trim(), without, "dry-run": dry },
      seconds: SLOW_SECONDS,
    });

  let warnings = $state.raw<readonly string[]>([]);
  let checked = $state("");
  $effect(() => {
    const typed = size;
    if (wanted === null || shrinks) return;
    // the request itself shows any error
    void run([], true).then((found) => found.warnings, () => []).then((found) => {
      if (typed === size) [warnings, checked] = [found, typed];
    });
  });
</script>

<Act title={t.title(volume.name)} {steps} verb={t.verb} {run} {onclose} ready={wanted !== null && !shrinks && checked === size}>
  {#snippet children(errors)}
    <Field label={t.newSize} hint={t.hint(bytes(volume.size))} error={errors["size"] ?? (shrinks ? t.hint(bytes(volume.size)) : undefined)}>
      {#snippet children(control)}<input {...control} bind:value={size} placeholder="64G" autocomplete="off" required />{/snippet}
    </Field>
    {#each checked === size ? warnings : [] as text (text)}<Notice kind="warning"><Commands {text} /></Notice>{/each}
  {/snippet}
</Act>
