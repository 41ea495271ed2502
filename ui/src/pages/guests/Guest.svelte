<!-- One guest: its state and problems, where its time goes, its charts, its disks and its neighbors. -->
<script lang="ts">
  import Answer from "../../components/Answer.svelte";
  import History from "../../components/History.svelte";
  import Diagnosis from "../../components/load/Diagnosis.svelte";
  import FiguresTable from "../../components/load/FiguresTable.svelte";
  import GuestFigures from "../../components/load/GuestFigures.svelte";
  import LoadCharts from "../../components/load/LoadCharts.svelte";
  import SilentNodes from "../../components/load/SilentNodes.svelte";
  import SlowTimes from "../../components/load/SlowTimes.svelte";
  import Notice from "../../components/Notice.svelte";
  import Page from "../../components/Page.svelte";
  import Section from "../../components/Section.svelte";
  import { get } from "../../lib/api";
  import { follow } from "../../lib/question.svelte";
  import { guestLink, link, lunLink, route } from "../../lib/route.svelte";
  import { texts } from "../../lib/texts";
  import { followLoad } from "../../lib/traffic.svelte";
  import GuestState from "./GuestState.svelte";

  let { name }: { name: string } = $props();
  const t = texts.load;
  const question = follow((query) => get("/cluster/multipath/guests", { query }), { query: () => ({ name }) });
  const named = $derived(question.found?.guests ?? []);
  /** The node in the address only chooses among guests with one name, so that the page follows a migration. */
  const guest = $derived(named.find(({ node }) => node === route.query.get("node")) ?? named[0]);
  const namesakes = $derived(named.filter((other) => other !== guest));
  const node = $derived(namesakes.length ? guest?.node : undefined);
  const load = followLoad(() => (guest ? { name } : null));
  const own = $derived(load.found?.guests.find((row) => row.name === guest?.name && row.node === guest.node));
</script>

<Page title={guest?.name ?? name}>
  {#snippet actions()}<a href={link(["guests"])}>{texts.guests.all}</a>{/snippet}
  <Answer of={question} title={texts.guests.unread}>
    {#if guest}<GuestState {guest} />{:else}<Notice kind="warning">{texts.guests.noSuch(name)}</Notice>{/if}
  </Answer>
  {#if namesakes.length}
    <Notice title={texts.guests.namesakes}>
      {#each namesakes as other, at (at)}{at ? ", " : ""}<a href={guestLink(other)}>{texts.search.userOn(other.name, other.node)}</a>{/each}
    </Notice>
  {/if}
  {#if guest}
    <Section title={texts.io.title}>
      {#if guest["run-state"] !== "paused" && guest["run-state"] !== "dead-disk"}<Diagnosis {load} {node} />{/if}
      <LoadCharts kind="guest" {name} {node} />
      {#if own && own.disks.length > 1}<p class="dim">{t.severalDisks(own.disks.length)}</p>{/if}
    </Section>
    <SlowTimes {name} />
    <Answer of={load}>
      {#snippet children({ seconds, labels, guests, silent })}
        <SilentNodes {silent} />
        <FiguresTable
          title={t.disks}
          {seconds}
          heads={[t.disk, texts.guests.luns]}
          rows={own?.disks ?? []}
          key={(disk) => [disk.name, ...disk.luns].join()}
        >
          {#snippet start(disk)}
            <th scope="row">
              {disk.name}
              {#if disk.shared}{t.shared}{/if}
            </th>
            <td>
              {#each disk.luns as wwid, at (wwid)}{at ? ", " : ""}<a href={lunLink(wwid)}>{labels[wwid]}</a>{/each}
            </td>
          {/snippet}
        </FiguresTable>
        <GuestFigures title={t.neighbors} {seconds} guests={guests.filter((row) => row !== own)} />{/snippet}
    </Answer>
  {:else if question.found}
    <SlowTimes {name} />
  {/if}
  {#if question.found}<History of={{ guest: name }} level={2} />{/if}
</Page>
