<!-- The parts as a table, the broken ones first: for screen readers, and for a question about all of them. -->
<script lang="ts">
  import PartSign from "../../components/PartSign.svelte";
  import Table from "../../components/Table.svelte";
  import { get } from "../../lib/api";
  import { follow } from "../../lib/question.svelte";
  import { texts } from "../../lib/texts";
  import { natural } from "../../lib/typed";
  import { ANSWERS, title, type Look, type Model, type Part, type PartState } from "./model";

  let { model, chosen, onchoose }: { model: Model; chosen: string[]; onchoose: (id: string) => void } = $props();
  const t = texts.fabric;
  const ORDER: Look[] = ["cause", "down", "isolated", "unsteady", "partly", "unknown", "behind", "up"];
  const question = follow((_, signal) => get("/cluster/multipath/fabric", { query: { answers: true }, signal }), {
    state: () => [model],
    every: 30_000,
  });
  const answered = $derived(question.fresh);

  const kinds = $derived([...new Set([...model.parts.values()].map(({ kind }) => kind))]);
  const parts = $derived(
    [...model.parts.values()]
      .map((part) => ({ part, look: model.look(part), name: title(part, model.parts) }))
      .sort(
        (a, b) =>
          ORDER.indexOf(a.look) - ORDER.indexOf(b.look) ||
          kinds.indexOf(a.part.kind) - kinds.indexOf(b.part.kind) ||
          natural(a.name, b.name),
      ),
  );

  /** Return the server's verdict in words. Only an unconditional "yes" for a working part is green. */
  function answerFor({ id, state }: Part): { text: string; sign?: PartState } | null {
    const verdict = answered?.verdicts?.[id];
    if (!verdict) return question.doubt ? { text: t.answers["cannot-tell"], sign: "unknown" } : null;
    if (verdict === "move-guests") return { text: t.moveGuests(answered["node-use"][id]!.guests!), sign: "partly" };
    if (verdict === "check-guests") return { text: t.checkGuests, sign: "unknown" };
    if (verdict === "stop-mounts") return { text: t.stopMounts, sign: "partly" };
    const isOut = (state === "down" || state === "isolated") && (verdict === "yes" || verdict === "without-spare");
    return isOut ? { text: t.answers[verdict] } : { text: t.answers[verdict], sign: ANSWERS[verdict] };
  }
</script>

<Table
  label={t.title}
  columns={[t.columns.part, { title: t.columns.kind, wide: true }, t.columns.state, t.columns.answer]}
  rows={parts}
  key={({ part }) => part.id}
  chosen={({ part }) => chosen.includes(part.id)}
  limit={100}
>
  {#snippet row({ part, look, name })}
    {const answer = $derived(answerFor(part))}
    <th scope="row"><button type="button" class="link" onclick={() => onchoose(part.id)}>{name}</button></th>
    <td class="dim wide">{t.kinds[part.kind]}</td>
    <td class={{ dim: look === "behind" }}>
      <span class="signed">
        {#if look !== "behind"}<PartSign state={part.state} />{/if}
        {model.stateText(part)}
      </span>
    </td>
    <td>
      <span class="signed">
        {#if answer?.sign}<PartSign state={answer.sign} />{/if}
        {answer?.text}
      </span>
    </td>
  {/snippet}
</Table>

<style>
  button {
    vertical-align: top;
  }
</style>
