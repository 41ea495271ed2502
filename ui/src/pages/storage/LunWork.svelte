<!-- The dialog that grows or retires a LUN: first the effects, then the steps. -->
<script lang="ts">
  import { untrack } from "svelte";
  import Button from "../../components/Button.svelte";
  import Dialog from "../../components/Dialog.svelte";
  import Field from "../../components/Field.svelte";
  import Notice from "../../components/Notice.svelte";
  import { texts } from "../../lib/texts";
  import { kept, messageOf } from "./known.svelte";
  import { outlookOf, work, type Course, type Kind, type Outlook } from "./lun";
  import LunCourse from "./LunCourse.svelte";
  import LunOutlook from "./LunOutlook.svelte";
  import Silent from "./Silent.svelte";

  interface Props {
    kind: Kind;
    wwid: string;
    name: string;
    /** `done`: something may have changed. */
    onclose: (done: boolean) => void;
  }
  let { kind, wwid, name, onclose }: Props = $props();
  const t = texts.storage.lun;
  const id = $props.id();
  let open = $state(true);
  let outlook = $state.raw<Outlook | null>(null);
  let course = $state.raw<Course | null>(null);
  let why = $state("");
  let busy = $state(false);
  /** Why nodes did not respond, including those that are left out. */
  let silent = $state.raw<Record<string, string>>({});
  let without = $state<string[]>([]);
  let force = $state(false);
  let word = $state("");
  let began = false;
  let asked = 0;

  const hasGroup = $derived(Object.values(outlook?.nodes ?? {}).some((use) => use.holders?.some((holder) => holder.kind === "group")));
  const except = $derived(without.join(", "));
  const ready = $derived(Boolean(outlook && !outlook.against.length && (kind === "grow" || word === wwid)));

  $effect(() => {
    if (!open) untrack(() => onclose(began));
  });
  $effect(() => void ask(without.slice(), force));

  async function ask(leftOut: string[], forced: boolean) {
    const mine = ++asked;
    try {
      const found = await outlookOf(kind, wwid, { without: leftOut, force: forced });
      if (mine !== asked) return;
      [outlook, why] = [found, ""];
      silent = { ...kept(silent, leftOut), ...found?.["cannot-tell"] };
    } catch (error) {
      if (mine === asked) [outlook, why] = [null, messageOf(error)];
    }
  }

  /** Check the nodes again, for example after one went down. */
  function lookAgain() {
    course = outlook = null;
    void ask(without.slice(), force);
  }

  async function submit(event: SubmitEvent) {
    event.preventDefault();
    [busy, began] = [true, true];
    course = await work(kind, wwid, { without, force }, outlook?.place);
    busy = false;
    if (!open) onclose(true);
  }
</script>

<Dialog bind:open title={t[kind].title(name)}>
  <form id="{id}-form" onsubmit={submit}>
    {#if busy}
      <Notice>{t.goesOn}</Notice>
    {:else if course}
      <LunCourse {course} />
    {:else}
      <p>{kind === "retire" && except ? t.retire.aboutWithout(except) : t[kind].about}</p>
      {#if outlook}<LunOutlook {outlook} />{:else if !why}<p class="dim">{t.asking}</p>{/if}
      {#if why}<Notice kind="error" title={t.unasked}>{why}</Notice>{/if}
      <Silent reasons={silent} bind:without />
      {#if kind === "retire" && (hasGroup || except || force)}<label><input type="checkbox" bind:checked={force} /> {t.retire.force}</label>{/if}
      {#if kind === "retire"}
        <Field label={texts.storage.typeIt(wwid)}>
          {#snippet children(control)}<input {...control} class="mono" bind:value={word} autocomplete="off" spellcheck="false" />{/snippet}
        </Field>
      {/if}
    {/if}
  </form>
  {#snippet actions()}
    <Button onclick={() => (open = false)}>{busy || course ? texts.close : texts.cancel}</Button>
    {#if !course?.done}
      {#if course && !busy}<Button onclick={lookAgain}>{t.lookAgain}</Button>{/if}
      <Button kind={kind === "retire" ? "danger" : "primary"} type="submit" form="{id}-form" disabled={busy || !(course || ready)}>
        {busy ? texts.storage.busy : course ? t.again : except ? t[kind].verbWithout(except) : t[kind].verb}
      </Button>
    {/if}
  {/snippet}
</Dialog>

<style>
  form {
    overflow-wrap: anywhere;
  }
</style>
