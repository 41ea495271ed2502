<!-- One storage on a node. -->
<script lang="ts">
  import Answer from "../../components/Answer.svelte";
  import Button from "../../components/Button.svelte";
  import Notice from "../../components/Notice.svelte";
  import Section from "../../components/Section.svelte";
  import { link, lunLink } from "../../lib/route.svelte";
  import { session } from "../../lib/session.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import { current } from "../configuration/current.svelte";
  import Allocate from "./Allocate.svelte";
  import { isKnown, isOn, known, plain, type Storage } from "./known.svelte";
  import LogicalVolumes from "./LogicalVolumes.svelte";
  import LunWork from "./LunWork.svelte";
  import Performance from "./Performance.svelte";
  import Remove from "./Remove.svelte";
  import Settings from "./Settings.svelte";

  let { storage, node }: { storage: Storage; node: string } = $props();
  const t = texts.storage;
  const name = $derived(storage["storage"] ?? "");
  const wwid = $derived(known.lunOf(storage)?.wwid ?? null);
  const isLvm = $derived(storage["type"] === "lvm");
  const may = $derived(session.may("admin"));
  const mayGrow = $derived(session.may("operator"));
  const mayChange = $derived(!current.lack());
  const lack = $derived(may ? undefined : mayGrow ? t.onlyGrow : texts.configuration.save.onlyAdmin);
  const whyOff = $derived(storage["disable"] === "1" ? t.disabledLong : t.notHereLong(node));
  const room = $derived(known.rooms.fresh?.get(name));
  const reason = $derived(typeof room === "string" ? room : (room?.reason ?? ""));
  const { why } = $derived(known.volumes);
  let act = $state<"allocate" | "grow" | "settings" | "remove" | null>(null);

  function closed(done: boolean) {
    act = null;
    if (done) void known.read();
  }
</script>

<Section title={name} about={[storage["type"], storage["vgname"] && t.group(storage["vgname"])].filter(Boolean).join(", ")}>
  {#snippet actions()}
    {#if wwid}<a href={lunLink(wwid)}>{texts.cluster.lun} {status.nameOf(wwid)}</a>{:else if storage["base"]}<span class="mono">
        {storage["base"]}
      </span>{/if}
    {#if isKnown(storage)}
      <span class="controls" title={lack}>
        {#if isLvm}<Button
            disabled={!mayGrow || !isOn(storage, node)}
            title={isOn(storage, node) ? undefined : whyOff}
            onclick={() => (act = "allocate")}
          >
            {t.allocate.open}
          </Button>{/if}
        {#if wwid}<Button disabled={!mayGrow} onclick={() => (act = "grow")}>{t.lun.grow.openBase}</Button>{/if}
        <Button disabled={!mayChange} onclick={() => (act = "settings")}>{t.settings.open}</Button>
        <Button kind="danger" disabled={!mayChange} onclick={() => (act = "remove")}>{t.remove.open}</Button>
      </span>
    {/if}
  {/snippet}
  {#if wwid}<Performance {name} />{/if}
  {#if lack}<p class="dim">{lack}</p>{/if}
  {#if isLvm && !wwid}<p>{t.lun.grow.byCommand} <code>pathfleet storage grow {plain(name, "STORAGE")}</code></p>{/if}
  {#if reason}<Notice kind="warning" title={t.cannotTellLong(node)} why={reason} />{/if}
  {#if why && why !== reason}<Notice kind="error" title={t.volumesUnread} {why} />{/if}
  {#if !isKnown(storage)}
    <p>{t.otherTypeLong}</p>
  {:else if !isOn(storage, node)}
    <p>{whyOff}</p>
  {:else if !isLvm}
    <p>{t.ofLuns} <a href={link(["luns"])}>{texts.luns.all}</a></p>
  {:else if known.volumes.found}
    <Answer of={known.volumes}>
      {#snippet children(volumes)}<LogicalVolumes {storage} {volumes} {node} onchanged={() => closed(true)} />{/snippet}
    </Answer>
  {:else if !why}
    <p class="dim">{texts.loading}</p>
  {/if}
</Section>
{#if act === "allocate"}<Allocate {storage} {node} room={typeof room === "object" ? room : null} onclose={closed} />{/if}
{#if act === "grow" && wwid}<LunWork kind="grow" {wwid} name={status.nameOf(wwid, wwid)} onclose={closed} />{/if}
{#if act === "settings"}<Settings {storage} onclose={closed} />{/if}
{#if act === "remove"}<Remove {storage} onclose={closed} />{/if}
