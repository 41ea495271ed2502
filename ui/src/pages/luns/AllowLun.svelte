<!-- The form that adds a LUN to the allowlist. -->
<script lang="ts">
  import { untrack } from "svelte";
  import Button from "../../components/Button.svelte";
  import { keep } from "../../components/change/keep.svelte";
  import Dialog from "../../components/Dialog.svelte";
  import Input from "../../components/Input.svelte";
  import { wish } from "../../lib/api";
  import { texts } from "../../lib/texts";
  import { current } from "../configuration/current.svelte";
  import Review from "../configuration/Review.svelte";
  import type { Write } from "../configuration/write";

  interface Props {
    wanted: { wwid: string; alias: string } | null;
    isReviewing: boolean;
    onadded: (wwid: string) => void;
  }
  let { wanted = $bindable(), isReviewing = $bindable(), onadded }: Props = $props();
  const t = texts.configuration.luns;
  const initial = untrack(() => wanted);
  let wwid = $state(initial?.wwid ?? "");
  let alias = $state(initial?.alias === initial?.wwid ? "" : (initial?.alias ?? ""));
  let open = $state(true);
  let errors = $state.raw<Record<string, string>>({});
  let write = $state.raw<Write | null>(null);

  const forget = keep([`allow ${initial?.wwid}`, () => ({ wwid, alias }), (kept) => ({ wwid, alias } = kept)]);

  $effect(() => {
    isReviewing = write !== null;
    if (!open && !write) (forget(), (wanted = null));
  });

  function review(event: SubmitEvent) {
    event.preventDefault();
    const before = current.index?.wwids ?? {};
    errors = {};
    open = false;
    write = {
      title: t.allowing(alias || wwid),
      wish: () =>
        wish("post", "/cluster/multipath/wwid", {
          wwid: wwid.trim(),
          ...(alias.trim() ? { alias: alias.trim() } : {}),
          digest: current.index?.digest ?? "",
        }),
      refused: (next) => {
        errors = next;
        if (next["wwid"] || next["alias"]) [write, open] = [null, true];
      },
      settle: forget,
      // the user can have typed another spelling of the WWID, or the name of a map
      written: () =>
        onadded(current.lun(wwid) ? wwid : (Object.keys(current.index?.wwids ?? {}).find((listed) => !(listed in before)) ?? wwid)),
    };
  }
</script>

<Dialog bind:open title={texts.luns.add.title}>
  <form id="allow" onsubmit={review} oninput={() => (errors = {})}>
    <p>{t.allowAbout}</p>
    <Input label={t.wwid} error={errors["wwid"]} class="mono" bind:value={wwid} required spellcheck="false" />
    <Input label={t.alias} hint={t.aliasHint} error={errors["alias"]} bind:value={alias} spellcheck="false" />
  </form>
  {#snippet actions()}
    <Button onclick={() => (open = false)}>{texts.cancel}</Button>
    <Button kind="primary" type="submit" form="allow">{texts.configuration.save.review}</Button>
  {/snippet}
</Dialog>
{#if write}<Review {write} onclose={() => (write = null)} />{/if}
