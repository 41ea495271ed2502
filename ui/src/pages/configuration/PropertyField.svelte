<!-- One property with its description and value. -->
<script lang="ts">
  import { tick } from "svelte";
  import Button from "../../components/Button.svelte";
  import Field from "../../components/Field.svelte";
  import { keyword } from "../../lib/format";
  import { texts } from "../../lib/texts";
  import type { Property } from "./current.svelte";
  import type { Draft } from "./draft.svelte";
  import { allowed, beginning, refusal } from "./groups";

  interface Props {
    row: Property;
    draft: Draft;
    error: string | undefined;
    disabled: boolean;
  }
  let { row, draft, error, disabled }: Props = $props();
  const t = texts.configuration.property;
  const id = $props.id();
  let place: HTMLElement;

  const name = $derived(keyword(row.name));
  const value = $derived(draft.value(row.name));
  const choices = $derived(row.fixed === null ? row.words : [row.fixed]);
  const chosen = $derived(row.kind === "boolean" || row.kind === "words");
  const fallback = $derived(row.kind === "alias" || !row.rendered ? "" : t.default(row.default));
  const help = $derived(row.help.replaceAll("`", ""));
  const about = $derived(
    [
      help,
      chosen ? "" : t.allowed(allowed(row)),
      fallback,
      row.since ? t.since(row.since) : "",
      row.deprecated ? t.deprecated(row.deprecated) : "",
    ]
      .filter(Boolean)
      .join(" "),
  );

  async function set(next: string | null) {
    draft.set(row.name, next);
    await tick();
    place.querySelector<HTMLElement>("input, select, button")?.focus();
  }
</script>

<div class={["property", { changed: draft.changed(row.name) }]} bind:this={place}>
  {#if value !== null}
    <Field label={name} hint={about} error={error ?? refusal(row, value)}>
      {#snippet children(control)}
        <span class="control">
          {#if chosen}
            <select {...control} {disabled} {value} onchange={(event) => draft.set(row.name, event.currentTarget.value)}>
              {#each choices.includes(value) ? choices : [value, ...choices] as word (word)}<option>{word}</option>{/each}
            </select>
          {:else}
            <input
              {...control}
              {disabled}
              {value}
              list={choices.length ? `${id}-words` : undefined}
              autocomplete="off"
              inputmode={row.kind === "number" && !choices.length ? "numeric" : undefined}
              spellcheck="false"
              oninput={(event) => draft.set(row.name, event.currentTarget.value)}
            />
            {#if choices.length}<datalist id="{id}-words">
                {#each choices as word (word)}<option value={word}></option>{/each}
              </datalist>{/if}
            {#if row.unit}<span class="dim">{row.unit}</span>{/if}
          {/if}
          <Button kind="quiet" {disabled} aria-label={t.unsetLong(name)} onclick={() => set(null)}>{t.unset}</Button>
        </span>
      {/snippet}
    </Field>
  {:else}
    <div class="unset">
      <span>{name}</span>
      <span class="dim help">{help} {fallback}</span>
      <Button {disabled} aria-label={t.setLong(name)} onclick={() => set(beginning(row))}>{t.set}</Button>
    </div>
  {/if}
  {#if draft.changed(row.name)}
    <p class="was">
      {t.was(draft.base[row.name] ?? null)}
      <Button kind="quiet" {disabled} aria-label={t.undoLong(name)} onclick={() => set(draft.base[row.name] ?? null)}>{t.undo}</Button>
    </p>
  {/if}
</div>

<style>
  .property {
    padding: var(--space-1) var(--space-3);
    border-left: 3px solid transparent;
  }
  .changed {
    border-left-color: var(--accent);
    background: var(--accent-soft);
  }
  .control,
  .was {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: 0 var(--space-2);
  }
  .control :is(input, select) {
    width: 16rem;
    max-width: 100%;
  }
  .unset {
    display: grid;
    grid-template-columns: 14rem 1fr auto;
    align-items: center;
    gap: 0 var(--space-3);
    overflow-wrap: anywhere;
  }
  @media (max-width: 720px) {
    .unset {
      grid-template-columns: 1fr auto;
    }
    .help {
      grid-row: 2;
    }
  }
  .help,
  .was {
    font-size: var(--text-s);
  }
</style>
