<!-- The effective settings of a LUN, and its own properties. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import Notice from "../../components/Notice.svelte";
  import Section from "../../components/Section.svelte";
  import { del, post, put, type Schema } from "../../lib/api";
  import { link } from "../../lib/route.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import { current } from "../configuration/current.svelte";
  import { draft as draftOf } from "../configuration/draft.svelte";
  import Properties from "../configuration/Properties.svelte";
  import Reader from "../configuration/Reader.svelte";
  import Review from "../configuration/Review.svelte";
  import Roll from "../configuration/Roll.svelte";
  import type { How, Write } from "../configuration/write";
  import Effective from "./Effective.svelte";

  let { wwid, isSeen }: { wwid: string; isSeen: boolean } = $props();
  const t = texts.configuration.lun;
  const draft = $derived(draftOf(wwid));
  const rows = $derived(current.properties.filter((row) => row["in-wwid"]));
  const now = $derived(current.lun(wwid));
  const head = $derived(status.rows.get(wwid)?.head);
  const name = $derived(status.nameOf(wwid, now?.["alias"]));
  const lack = $derived(current.lack());
  let force = $state(false);
  /** The API rejected the removal: a disabled storage, which the matrix does not show, can use the LUN. */
  let refused = $state(false);
  let write = $state.raw<Write | null>(null);

  const send = (how: How) =>
    put("/cluster/multipath/wwid/{wwid}", {
      path: { wwid },
      body: { ...draft.body, digest: draft.digest, ...how } as Schema["LunChange"],
    });

  /** Nodes whose map has another name, until the rename is confirmed. */
  const keeping = $derived(
    [...status.columns.values()].filter(({ head }) => head.apply?.kept?.some((each) => each.wwid === wwid)).map(({ node }) => node),
  );

  function rename() {
    let digest = current.index?.digest ?? "";
    const alias = now?.["alias"] ?? "";
    write = {
      title: t.renaming(alias),
      send: (how) => post("/cluster/multipath/wwid/{wwid}/alias", { path: { wwid }, body: { alias, digest, ...how } }),
      made: () => digest,
      now: () => current.index?.digest ?? "",
      rebase: () => ((digest = current.index?.digest ?? ""), true),
      refused: () => {},
      written: () => {},
    };
  }

  function remove() {
    let digest = current.index?.digest ?? "";
    write = {
      title: t.removal(name),
      send: (how) => del("/cluster/multipath/wwid/{wwid}", { path: { wwid }, query: { digest, force, renames: how.renames, "dry-run": how["dry-run"], "no-canary": how["no-canary"], comment: how.comment ?? undefined } }),
      made: () => digest,
      now: () => current.index?.digest ?? "",
      rebase: () => ((digest = current.index?.digest ?? ""), true),
      refused: () => (refused = true),
      written: () => {
        draft.discard();
        location.hash = link(["luns"]);
      },
    };
  }
</script>

<Reader />
{#if keeping.length}
  <Notice kind="warning">
    {t.keeping(keeping.join(", "))} <Button disabled={!!lack} onclick={rename}>{t.rename}</Button>
  </Notice>
{/if}
{#if current.index && !current.index["by-proxmox"]}<Roll />{/if}
{#if head}<Effective {wwid} {isSeen} />{/if}
{#if now}
  <Section title={texts.configuration.luns.own}>
    <div><Properties title={t.title(name)} {rows} {draft} {now} {send} more={removal} /></div>
  </Section>
{:else if current.index}
  <Notice>{t.notAllowed} {#if !lack && !current.isUnmanaged}<a href={link(["luns", "add"], { text: wwid })}>{t.add}</a>{/if}</Notice>
  {#each Object.entries(draft.changes) as [name, value] (name)}<p>{t.typed(name, value)}</p>{/each}
{/if}
<Review bind:write />

{#snippet removal()}
  <span class="removal">
    {#if head?.storages.length || refused}
      <label><input type="checkbox" bind:checked={force} disabled={!!lack} /> {t.force(head?.storages.join(", ") ?? "")}</label>
    {/if}
    <Button kind="danger" disabled={!!lack} onclick={remove}>{t.remove}</Button>
  </span>
{/snippet}

<style>
  .removal {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--space-2);
    margin-left: auto;
  }
</style>
