<!-- The allowlist. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import StateWord from "../../components/StateWord.svelte";
  import { link, route } from "../../lib/route.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import { finder } from "../../lib/typed";
  import AllowLun from "./AllowLun.svelte";
  import { current } from "./current.svelte";
  import SeenLuns from "./SeenLuns.svelte";

  const t = texts.configuration.luns;
  const lack = $derived(current.lack());
  const text = $derived(route.query.get("text") ?? "");
  const finds = $derived(finder(text));
  const allowed = $derived(Object.entries(current.index?.wwids ?? {}));
  const shown = $derived(allowed.filter(([wwid, of]) => finds(`${wwid} ${of["alias"] ?? ""} ${status.nameOf(wwid, "")}`)));
  let wanted = $state.raw<{ wwid: string; alias: string } | null>(null);

  const own = (of: Record<string, string>) => Object.keys(of).filter((name) => name !== "alias").length;
</script>

<div class="tools">
  <input type="search" value={route.query.get("text") ?? ""} placeholder={t.search} aria-label={t.search}
    oninput={(event) => route.set({ text: event.currentTarget.value })} />
  <Button disabled={!!lack} title={lack} onclick={() => (wanted = { wwid: "", alias: "" })}>{t.allow}</Button>
</div>

{#if current.index && status.known}
  <SeenLuns {text} may={!lack} onallow={({ wwid, alias }) => (wanted = { wwid, alias })} />
{/if}

<h2>{t.title(allowed.length)}</h2>
<!-- svelte-ignore a11y_no_noninteractive_tabindex (it may scroll sideways) -->
<div class="scroll" role="region" aria-label={t.list} tabindex="0">
  <table class="plain">
    <thead>
      <tr><th scope="col">{t.name}</th><th scope="col">{t.state}</th><th scope="col">{t.wwid}</th><th scope="col">{t.own}</th><th scope="col">{t.storages}</th></tr>
    </thead>
    <tbody>
      {#each shown as [wwid, of] (wwid)}
        {@const head = status.rows.get(wwid)?.head}
        <tr>
          <th scope="row"><a href={link(["configuration", "luns", wwid])}>{head?.name ?? of["alias"] ?? t.nameless}</a>{#if head?.name && of["alias"]}{" "}({of["alias"]}){/if}</th>
          <td>{#if head}<StateWord state={head["cluster-state"]} />{:else}<span class="dim">{t.unseen}</span>{/if}</td>
          <td class="mono">{wwid}</td>
          <td class="number">{own(of) || ""}</td>
          <td>{head?.storages.join(", ") ?? ""}</td>
        </tr>
      {:else}
        <tr><td colspan="5" class="dim">{allowed.length ? t.noneMatches : t.none}</td></tr>
      {/each}
    </tbody>
  </table>
</div>
{#if wanted}<AllowLun bind:wanted />{/if}

<style>
  .tools {
    display: flex;
    gap: var(--space-2);
  }
  .tools input {
    flex: 1;
    min-width: 0;
    max-width: 24rem;
  }
  h2 {
    margin: var(--space-4) 0 var(--space-1);
  }
  .scroll {
    overflow-x: auto;
  }
  th,
  .number {
    white-space: nowrap;
  }
  tbody > tr > :is(th, td) {
    vertical-align: middle;
  }
</style>
