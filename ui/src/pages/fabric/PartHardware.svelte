<!-- The HBA ports or NICs of a part: several for a bond or an adapter. The errors of a selected HBA port are with its I/O. -->
<script lang="ts">
  import Answer from "../../components/Answer.svelte";
  import Facts from "../../components/Facts.svelte";
  import Section from "../../components/Section.svelte";
  import { texts } from "../../lib/texts";
  import { errors, followPorts, portTitle, speed } from "../nodes/ports";
  import PortState from "../nodes/PortState.svelte";

  let { node, id }: { node: string; id: string } = $props();
  const t = texts.ports;
  const question = followPorts(() => node);
  const reason = $derived(question.why || question.found?.reason);
  const ports = $derived(question.found?.ports.filter(({ components }) => components.includes(id)) ?? []);
</script>

{#if reason}
  <p class="dim">{t.unread(reason)}</p>
{:else}
  <Answer of={question}>
    {#each ports as port, at (at)}
      {const { model, firmware, driver } = $derived(port.hardware)}
      <Section title={t.hardware(portTitle(port))} level={3}>
        <Facts
          facts={[
            [t.model, model ?? t.unknown],
            [t.firmware, firmware ?? t.unknown],
            [t.driver, driver],
            [t.speed, speed(port)],
            [t.errors, port.kind === "nic" || port.components[0] !== id ? errors(port) : null],
          ]}
        >
          <dt>{t.state}</dt>
          <dd><PortState {port} /></dd>
        </Facts>
      </Section>
    {/each}
  </Answer>
{/if}
