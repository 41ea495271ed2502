<!-- An object with links to its LUNs, guests and ports. -->
<script lang="ts">
  import Facts from "../../components/Facts.svelte";
  import Inventory from "../../components/Inventory.svelte";
  import IoMarks from "../../components/IoMarks.svelte";
  import PartSign from "../../components/PartSign.svelte";
  import Section from "../../components/Section.svelte";
  import StateWord from "../../components/StateWord.svelte";
  import type { Schema } from "../../lib/api";
  import { guestLink, link, lunLink } from "../../lib/route.svelte";
  import { texts } from "../../lib/texts";

  let { match }: { match: Schema["NameMatch"] } = $props();
  const t = texts.search;
</script>

<Section title={match.title}>
  {#snippet actions()}
    {#if match.kind === "component"}<a href={link(["fabric"], { part: match.name })}>{texts.problems.inFabric}</a>{/if}
    {#if match.kind === "guest"}<a href={guestLink(match)}>{t.showGuest}</a>{/if}
    {#if match.node}<a href={link(["nodes", match.node])}>{t.showNode(match.node)}</a>{/if}
  {/snippet}
  {#if match.kind !== "unknown-volume" && (match.kind !== "storage" || match.luns.length)}
    <Facts>
      <dt>{t.luns(match.luns.length)}</dt>
      <dd>
        {#each match.luns as lun (lun.wwid)}
          <span class="item">
            <a href={lunLink(lun.wwid, match.node)}>{lun.label}</a>
            <IoMarks {lun} />
            <StateWord state={lun.state} />
          </span>
        {:else}{t.noLun}{/each}
        {#if match["more-luns"]}<span>{t.more(match["more-luns"])}</span>{/if}
      </dd>
      {#if match.kind !== "guest"}
        <dt>{t.users}</dt>
        <dd>
          {#each match.users as user, at (at)}
            {const label = $derived(match.node ? user.name : t.userOn(user.name, user.node))}
            {#if user.kind === "guest"}<a href={guestLink(user)}>{label}</a>{:else}<span>{label}</span>{/if}
          {:else}{t.noUser(match.node)}{/each}
          {#if match["more-users"]}<span>{t.more(match["more-users"])}</span>{/if}
        </dd>
      {/if}
      {#each match.ports as port (port.id)}
        <dt>{port.role}</dt>
        <dd>
          <a href={link(["fabric"], { part: port.id })}>{port.label || port.address}</a>
          {#if port.label}<span class="mono">{port.address}</span>{/if}
          {#if port.state === "up"}<StateWord state="optimal" text={port["state-text"]} />{:else}<span class="item">
              <PartSign state={port.state} />{port["state-text"]}
            </span>{/if}
        </dd>
      {/each}
      {#each match.problems as title, index (index)}
        <dt>{t.problem}</dt>
        <dd><a href={link(["problems"])}>{title}</a></dd>
      {/each}
    </Facts>
  {/if}
  {#if match.inventory}<Inventory inventory={match.inventory} />{/if}
  {#each match.notes as note (note)}<p class="dim">{note}</p>{/each}
</Section>

<style>
  dt::first-letter {
    text-transform: uppercase;
  }
  dd,
  .item {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--space-1) var(--space-4);
  }
  .item {
    column-gap: var(--space-2);
  }
</style>
