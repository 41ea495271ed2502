<!-- The form for a new volume. -->
<script lang="ts">
  import ChangeDialog from "../../components/change/ChangeDialog.svelte";
  import Input from "../../components/Input.svelte";
  import { wish } from "../../lib/api";
  import { Change } from "../../lib/change.svelte";
  import { bytes } from "../../lib/format";
  import { texts } from "../../lib/texts";
  import { WORK_SECONDS, type Room, type Storage } from "./known.svelte";

  interface Props {
    storage: Storage;
    node: string;
    room: Room | null;
    onclose: (done: boolean) => void;
  }
  let { storage, node, room, onclose }: Props = $props();
  const t = texts.storage.allocate;
  const name = $derived(storage["storage"] ?? "");
  let size = $state("");
  let vmid = $state("");
  let filename = $state("");

  const change = new Change(
    () => {
      const named = { ...(filename.trim() ? { filename: filename.trim() } : {}), ...(vmid.trim() ? { vmid: Number(vmid.trim()) } : {}) };
      if (!size.trim() || !Object.keys(named).length) return null;
      return wish(
        "post",
        "/nodes/{node}/storage/{storage}/content",
        { size: size.trim(), ...named },
        { path: { node, storage: name }, seconds: WORK_SECONDS },
      );
    },
    { repeated: (volid) => ({ filename: volid.replace(/^[^:]*:/, "") }) },
  );
  const { errors } = $derived(change);
</script>

<ChangeDialog
  {change}
  draft={[t.title(name), () => ({ size, vmid, filename }), (kept) => ({ size, vmid, filename } = kept)]}
  title={t.title(name)}
  verb={t.verb}
  {onclose}
>
  <Input
    label={t.size}
    hint={t.sizeHint(bytes(room?.avail ?? null))}
    error={errors["size"] && t.sizeHint("")}
    bind:value={size}
    placeholder="32G"
    required
  />
  <Input label={t.vmid} hint={t.vmidHint} error={errors["vmid"]} bind:value={vmid} inputmode="numeric" pattern="[0-9]*" />
  <Input label={t.filename} hint={t.filenameHint} error={errors["filename"] ?? errors["name"]} bind:value={filename} spellcheck="false" />
  {#if size.trim() && !vmid.trim() && !filename.trim()}<p role="status">{t.unnamed}</p>{/if}
</ChangeDialog>
