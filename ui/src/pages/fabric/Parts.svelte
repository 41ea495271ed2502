<!-- The parts as a table, the broken ones first: for screen readers, and for a question about all of them. -->
<script lang="ts">
  import PartSign from "../../components/PartSign.svelte";
  import Table from "../../components/Table.svelte";
  import { get } from "../../lib/api";
  import { feed } from "../../lib/feed.svelte";
  import { texts } from "../../lib/texts";
  import { ANSWERS, title, type Look, type Model } from "./model";

  let { model, chosen, onchoose }: { model: Model; chosen: string[]; onchoose: (id: string) => void } = $props();
  const t = texts.fabric;
  const ORDER: Look[] = ["cause", "down", "isolated", "unsteady", "partly", "unknown", "behind", "up"];
  let answers = $state.raw<Record<string, keyof typeof ANSWERS>>({});

  const parts = $derived(
    [...model.parts.values()]
      .map((part) => ({ part, look: model.look(part), name: title(part, model.parts) }))
      .sort((a, b) => ORDER.indexOf(a.look) - ORDER.indexOf(b.look)),
  );
  $effect(() => {
    void model;
    const asking = new AbortController();
    get("/cluster/multipath/fabric", { query: { answers: true }, signal: asking.signal }).then(
      (found) => (answers = found.answers),
      () => !asking.signal.aborted && (answers = {}),
    );
    return () => asking.abort();
  });
</script>

<Table label={t.title} columns={[t.columns.part, { title: t.columns.kind, wide: true }, t.columns.state, t.columns.answer]} rows={parts} key={({ part }) => part.id} chosen={({ part }) => chosen.includes(part.id)} limit={100}>
  {#snippet row({ part, look, name })}
    {@const answer = answers[part.id]}
    <th scope="row"><button type="button" class="link" onclick={() => onchoose(part.id)}>{name}</button></th>
    <td class="dim wide">{t.kinds[part.kind]}</td>
    <td class:dim={look === "behind"}>{#if look !== "behind"}<PartSign state={part.state} />{/if} {look === "behind" ? t.behind : t.states[part.state]}</td>
    <td>{#if answer && feed.state !== "lost"}<PartSign state={ANSWERS[answer]} /> {t.answers[answer]}{/if}</td>
  {/snippet}
</Table>
