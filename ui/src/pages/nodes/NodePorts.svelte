<!-- The table of a node's HBA ports and NICs. -->
<script lang="ts">
  import Answer from "../../components/Answer.svelte";
  import Section from "../../components/Section.svelte";
  import Table from "../../components/Table.svelte";
  import { link } from "../../lib/route.svelte";
  import { texts } from "../../lib/texts";
  import { addresses, errors, followPorts, portTitle, speed } from "./ports";
  import PortState from "./PortState.svelte";

  let { node }: { node: string } = $props();
  const t = texts.ports;
  const question = followPorts(() => node);
  const ports = $derived(question.found?.ports ?? []);
  const reason = $derived(question.why || question.found?.reason);
</script>

<Section title={t.title}>
  {#if reason}<p class="dim">{t.unread(reason)}</p>{/if}
  {#if !reason && !question.found}<p class="dim">{texts.loading}</p>{/if}<Answer of={question}>
    <Table
      flows
      label={t.title}
      columns={[t.port, t.state, t.speed, t.fabric, t.address, t.model, t.firmware, t.errors]}
      rows={ports}
      key={(port) => `${port.device} ${port.addresses}`}
      empty={reason ? undefined : t.empty}
    >
      {#snippet row(port)}
        {const { model, driver, firmware, above } = $derived(port.hardware)}
        <th scope="row">
          {#if port.components[0]}<a href={link(["fabric"], { part: port.components[0] })}>{portTitle(port)}</a>{:else}{portTitle(
              port,
            )}{/if}
        </th>
        <td class="whole"><PortState {port} /></td>
        <td class="whole" data-label={t.speed}>{speed(port)}</td>
        <td data-label={t.fabric}>{port.fabrics.join(", ") || t.unknown}</td>
        <td data-label={t.address}>
          <span class="mono">{addresses(port)}</span>{#if above.length}<div class="dim">{t.above(above)}</div>{/if}
        </td>
        <td class="text" data-label={t.model}>{model ?? t.unknown} <span class="dim">{driver}</span></td>
        <td data-label={t.firmware}>{firmware ?? t.unknown}</td>
        <td class="text" data-label={t.errors}>{errors(port)}</td>
      {/snippet}
    </Table>
  </Answer>
</Section>

<style>
  .whole {
    white-space: nowrap;
  }
  .text {
    min-width: 9rem;
  }
</style>
