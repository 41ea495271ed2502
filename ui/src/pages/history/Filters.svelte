<!-- The exact range, and the guest, node, LUN or part to which the page is limited. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import Field from "../../components/Field.svelte";
  import { get } from "../../lib/api";
  import type { Outages } from "../../lib/outages.svelte";
  import { follow, NO_EVENT } from "../../lib/question.svelte";
  import { route } from "../../lib/route.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import { Model, title } from "../fabric/model";

  let { found }: { found: Outages | null } = $props();
  const t = texts.history;
  const NAMES = ["guest", "node", "lun", "part"] as const;
  const ENDS = ["since", "until"] as const;
  const id = $props.id();
  const isNarrow = $derived(NAMES.some((name) => route.query.get(name)));
  let focused = $state("");
  const fabric = follow(() => get("/cluster/multipath/fabric"), {
    query: () => focused === "part" || null,
    state: NO_EVENT,
    every: Infinity,
  });
  const parts = $derived(fabric.found && new Model(fabric.found, [], [], status.columns).parts);
  let isShown = $state(false);
  const times = $state({ since: "", until: "" });
  const offers = $derived.by((): [value: string, label?: string][] => {
    if (focused === "node") return [...status.columns.keys()].map((node) => [node]);
    if (focused === "lun") return [...status.rows.values()].map(({ wwid, name }) => [wwid, name]);
    if (focused === "part")
      return [...(parts?.values() ?? [])].filter(({ kind }) => kind !== "node").map((part) => [part.id, title(part, parts!)]);
    const harms = focused === "guest" ? (found?.outages.flatMap(({ harm }) => harm ?? []) ?? []) : [];
    return [...new Set(harms.flatMap(({ guests }) => guests.map(([name]) => name)))].map((name) => [name]);
  });

  $effect(() => {
    if (found) for (const end of ENDS) if (focused !== end) times[end] = local(found[end]);
  });

  function local(seconds: number): string {
    return new Date((seconds - new Date(seconds * 1000).getTimezoneOffset() * 60) * 1000).toISOString().slice(0, 16);
  }

  function choose(end: (typeof ENDS)[number]) {
    const [since = 0, until = 0] = ENDS.map((name) => new Date(times[name]).getTime() / 1000);
    if (since > 0 && until > 0) route.set({ range: undefined, since: `${since}`, ...(end === "until" && { until: `${until}` }) });
  }
</script>

{#if !isNarrow}<p><Button aria-expanded={isShown} onclick={() => (isShown = !isShown)}>{t.filter}</Button></p>{/if}
<div role="search" aria-label={t.filter} class={{ folded: !isShown && !isNarrow }} onfocusout={() => (focused = "")}>
  {#each ENDS as end (end)}
    <Field label={t.filters[end]}>
      {#snippet children(control)}
        <input
          {...control}
          type="datetime-local"
          max="9999-01-01T00:00"
          bind:value={times[end]}
          onfocus={() => (focused = end)}
          onchange={() => choose(end)}
        />
      {/snippet}
    </Field>
  {/each}
  {#each NAMES as name (name)}
    <Field label={t.filters[name]}>
      {#snippet children(control)}
        <input
          {...control}
          type="text"
          size="6"
          list={id}
          placeholder={t.all}
          value={route.query.get(name) ?? ""}
          onfocus={() => (focused = name)}
          onchange={({ currentTarget }) => route.set({ [name]: currentTarget.value.trim() })}
        />
      {/snippet}
    </Field>
  {/each}
  {#if isNarrow}<Button onclick={() => route.set({ guest: "", node: "", lun: "", part: "" })}>{t.clear}</Button>{/if}
  <datalist {id}>
    {#each offers as [value, label] (value)}<option {value} {label}></option>{/each}
  </datalist>
</div>

<style>
  div {
    display: flex;
    flex-wrap: wrap;
    align-items: end;
    gap: var(--space-2) var(--space-3);
  }
  div > :global(.field) {
    flex: auto;
  }
  input {
    height: 30px;
  }
  p {
    display: none;
  }
  @media (max-width: 720px) {
    p {
      display: block;
    }
    .folded {
      display: none;
    }
  }
</style>
