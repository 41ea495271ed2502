<!-- The review of a change before it is saved. -->
<script lang="ts">
  import { untrack, type Snippet } from "svelte";
  import Button from "../../components/Button.svelte";
  import Dialog from "../../components/Dialog.svelte";
  import Notice from "../../components/Notice.svelte";
  import { ApiError } from "../../lib/api";
  import { texts } from "../../lib/texts";
  import { current, type Changed } from "./current.svelte";
  import Difference from "./Difference.svelte";
  import Effects from "./Effects.svelte";
  import type { Write } from "./write";

  /** `more`: further choices, which can preview the change `again`. */
  let { write = $bindable(), more }: { write: Write | null; more?: Snippet<[again: () => void, busy: boolean]> } = $props();
  const t = texts.configuration.review;
  let open = $state(false);
  let preview = $state.raw<Changed | null>(null);
  let busy = $state(false);
  let why = $state("");
  /** Another change was saved meanwhile, without a conflict. */
  let moved = $state(false);
  /** The change was saved, but some nodes could not be watched. */
  let unwatched = $state(false);
  let noCanary = $state(false);
  let renaming = $state(true);
  let comment = $state("");

  $effect(() => {
    const asked = write;
    if (asked) untrack(() => begin(asked));
  });
  $effect(() => {
    if (!open) untrack(() => (write = null));
  });

  function begin(asked: Write) {
    [open, preview, why, moved, unwatched, noCanary, comment] = [true, null, "", false, false, false, ""];
    renaming = !asked.mayKeepNames;
    void send(asked, true);
  }

  function again() {
    preview = null;
    if (write) void send(write, true);
  }

  async function send(asked: Write, dry: boolean) {
    [busy, why] = [true, ""];
    try {
      // only the listed renames are confirmed
      const listed = dry || !renaming ? [] : (preview?.review.renames ?? []);
      const renames = listed.map(({ node, wwid, before, after }) => [node, wwid, before, after].join("/"));
      const changed = await asked.send({ "dry-run": dry, "no-canary": noCanary, renames, comment: comment.trim() || null });
      if (!dry) await written(asked);
      else if (asked === write) preview = changed;
    } catch (error) {
      await refused(asked, error);
    } finally {
      busy = false;
    }
  }

  async function written(asked: Write) {
    await current.read();
    asked.written();
    open = false;
  }

  async function refused(asked: Write, error: unknown) {
    why = error instanceof Error ? error.message : String(error);
    if (!(error instanceof ApiError)) return;
    unwatched = error.code === "unwatched";
    if (unwatched) {
      preview = null;
      await current.read();
      return asked.written();
    }
    asked.refused(error.errors);
    if (Object.keys(error.errors).length) preview = null;
    if (error.code !== "conflict") return;
    const made = asked.made();
    await current.read();
    if (asked.now() === made) return;
    if (!asked.rebase()) open = false;
    else if (!moved) {
      moved = true;
      await send(asked, true);
    }
  }
</script>

<Dialog bind:open title={write?.title ?? ""}>
  <div class="review">
    {#if moved}<Notice kind="warning">{t.moved}</Notice>{/if}
    {#if why}<Notice kind="error" title={unwatched ? t.unwatched : t.refused}>{why}</Notice>{/if}
    {@render more?.(again, busy)}
    {#if preview}
      {#each preview.warnings as warning, at (at)}<Notice kind="warning">{warning}</Notice>{/each}
      <Effects review={preview.review} />
      {#if write?.mayKeepNames && preview.review.renames.length}<label><input type="checkbox" bind:checked={renaming} /> {t.renameToo}</label>{/if}
      {#if preview.diff.length}
        <p>{preview["by-proxmox"] ? t.ofProxmox : t.nodes}</p>
        <Difference lines={preview.diff} label={t.difference} />
        <label><input type="checkbox" bind:checked={noCanary} /> {t.noCanary}</label>
        <input aria-label={t.comment} placeholder={t.comment} maxlength="500" bind:value={comment} />
        <p class="dim">{noCanary ? t.together : preview["by-proxmox"] ? t.tried : t.oneFirst}</p>
      {:else}
        <p>{preview.review.renames.length ? t.renamesNow : t.nothing}</p>
      {/if}
    {:else if busy}
      <p class="dim">{t.asking}</p>
    {/if}
  </div>
  {#snippet actions()}
    <Button onclick={() => (open = false)}>{texts.cancel}</Button>
    <Button kind="primary" disabled={busy || !preview} onclick={() => write && send(write, false)}>
      {busy && preview ? t.writing : renaming && preview?.review.renames.length ? t.rename : t.write}
    </Button>
  {/snippet}
</Dialog>

<style>
  .review {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: var(--space-2);
  }
</style>
