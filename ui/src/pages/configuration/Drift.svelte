<!-- The differences between effective and configured values. -->
<script lang="ts">
  import Answer from "../../components/Answer.svelte";
  import Button from "../../components/Button.svelte";
  import Commands from "../../components/Commands.svelte";
  import Section from "../../components/Section.svelte";
  import StateWord from "../../components/StateWord.svelte";
  import Table from "../../components/Table.svelte";
  import { get, type Schema } from "../../lib/api";
  import { follow } from "../../lib/question.svelte";
  import { link } from "../../lib/route.svelte";
  import { status } from "../../lib/status.svelte";
  import { NAMED, texts } from "../../lib/texts";
  import { current } from "./current.svelte";
  import { SIGNS } from "./rollout";

  const t = texts.configuration.drift;
  const question = follow((_, signal) => get("/cluster/multipath/drift", { seconds: 180, signal }), {
    query: () => [current.wanted],
    state: () => [status.applied],
    every: Infinity,
    isCostly: true,
  });
  const { found, asking, asOf } = $derived(question);

  /** In a long list, the nodes with a problem come first. */
  const rowsOf = (nodes: Schema["NodeDrift"][]) =>
    nodes.length > NAMED ? nodes.toSorted((a, b) => Number(a.state === "applied") - Number(b.state === "applied")) : nodes;
  const rows = $derived(
    rowsOf(found?.nodes ?? []).flatMap((of) =>
      (of.differences?.length ? of.differences : [null]).map((difference, at) => ({ ...of, difference, at })),
    ),
  );
</script>

<Section title={t.title} about={t.about}>
  {#snippet actions()}<span class="dim">{asOf}</span><Button disabled={asking} onclick={question.ask}>
      {asking ? t.asking : t.again}
    </Button>{/snippet}
  <Answer of={question} title={t.unread}>
    <Table
      label={t.title}
      columns={[t.node, t.state, t.section, t.keyword, t.wanted, t.effective]}
      {rows}
      key={({ node, at }) => `${node} ${at}`}
      empty={t.none}
      flows
    >
      {#snippet row({ node, state, difference, differences, error, reason })}
        <th scope="row"><a href={link(["nodes", node])}>{node}</a></th>
        <td><StateWord state={SIGNS[state]} text={t.states[state]} /></td>
        {#if difference}
          <td class="mono">{difference.section}</td>
          <td class="mono">{difference.keyword}</td>
          <td class="mono" data-label={t.wanted}>{difference.wanted}</td>
          <td class="mono" data-label={t.effective}>{difference.effective ?? t.unset}</td>
        {:else}
          <td colspan="4" class="dim"><Commands text={differences ? t.same : (error ?? reason ?? t.unasked)} /></td>
        {/if}
      {/snippet}
    </Table>
  </Answer>
</Section>
