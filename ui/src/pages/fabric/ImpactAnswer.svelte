<!-- Whether the selected parts can be taken out now, and which LUNs lose what. -->
<script lang="ts">
  import { untrack } from "svelte";
  import Commands from "../../components/Commands.svelte";
  import Notice from "../../components/Notice.svelte";
  import PartSign from "../../components/PartSign.svelte";
  import Section from "../../components/Section.svelte";
  import { get } from "../../lib/api";
  import { feed } from "../../lib/feed.svelte";
  import { range } from "../../lib/format";
  import { Question } from "../../lib/question.svelte";
  import { session } from "../../lib/session.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import InUse from "./InUse.svelte";
  import type { Work } from "./job";
  import { ANSWERS, partOf, title, type Model } from "./model";
  import StartMaintenance from "./StartMaintenance.svelte";

  interface Props {
    chosen: string[];
    model: Model;
    before: Work | undefined;
    onchoose: (id: string) => void;
    onstarted: (work: Work) => void;
  }
  let { chosen, model, before, onchoose, onstarted }: Props = $props();
  const t = texts.fabric;
  const question = new Question(() => get("/cluster/multipath/impact", { query: { component: chosen } }));
  const why = $derived(feed.state === "lost" ? feed.why : question.why);
  const found = $derived(why ? null : question.found);
  const answer = $derived(why ? "cannot-tell" : found?.answer);

  $effect(() => {
    void [model, feed.state];
    untrack(() => void question.renew());
  });

  const kinds = Object.keys(t.losses) as (keyof typeof t.losses)[];
  const losses = $derived(found ? kinds.flatMap((kind) => found![kind].map((loss) => ({ kind, loss }))) : []);
  const name = (wwid: string) => status.rows.get(wwid)?.name ?? wwid;
  const partName = (id: string) => (model.parts.has(id) ? title(model.parts.get(id)!, model.parts) : id);
  const MOST = 60;
</script>

<Section title={t.question(chosen.length)} level={3}>
  <div role="status">
    {#if answer}<p class="answer {answer}"><PartSign state={ANSWERS[answer]} />{t.answers[answer]}</p>{/if}
    <p>{why || (found ? t.reason(found.reason) : texts.loading)}</p>
  </div>
  {#if found}
    {#each found["after-reboot"] ?? [] as each, place (place)}
      <Notice kind="warning"><p>{t.reason(each.text)}</p><p><Commands text={each.remedy} /></p></Notice>
    {/each}
    {#if found["repair-first"].length}
      <p>
        {t.repairFirst}
        {#each found["repair-first"] as id (id)}
          {@const part = partOf({ id })}
          {#if model.parts.has(part)}
            <button type="button" class="link" onclick={() => onchoose(part)}>{partName(part)}</button>
          {:else}
            {status.causes.find((each) => each.id === id)?.title ?? id}.
          {/if}{" "}
        {/each}
      </p>
    {/if}
    {#each found.affected as text (text)}<p>{text}</p>{/each}
    {#each found.disks as disk, place (place)}<p>{t.disk(disk.device, disk.node, disk.users)}</p>{/each}
    {#if found.unknown.length}<p>{t.unknown(range(found.unknown))}</p>{/if}
    {#each found.doubts as doubt (doubt.reason)}<p>{t.doubt(range(doubt.nodes), doubt.reason)}</p>{/each}
    {#each found["after-reboot-unknown"] as doubt (doubt.reason)}<p class="dim">{t.rebootUnknown(range(doubt.nodes), doubt.reason)}</p>{/each}
    {#if chosen.some((id) => model.held.includes(id))}
      <p class="dim">{texts.maintenance.hasWindow}</p>
    {:else if session.may("operator")}
      <div><StartMaintenance impact={found} subject={chosen.map(partName).join(", ")} {before} {onstarted} /></div>
    {:else}
      <p class="dim">{texts.maintenance.onlyOperator}</p>
    {/if}
    <details>
      <summary>{texts.problems.details}</summary>
      {#if found.pause !== null}<p>{texts.io.pause(found.pause)}</p>{/if}
      {#each losses as { kind, loss }, place (place)}
        <p><strong>{t.luns(loss.luns.length)}: {t.losses[kind]}</strong> {t.on(range(loss.nodes))}{#if loss.through.length === 1}, {t.through(partName(loss.through[0]!))}{/if}</p>
        <p class="dim">{texts.some(loss.luns.map(name))}</p>
      {/each}
      {#if found.users.length}
        <p><strong>{t.users}</strong></p>
        <ul>
          {#each found.users.slice(0, MOST) as user, place (place)}<li>{t.user(user.name, user.node)} <span class="dim">{user.effect.replace("-", " ")}</span></li>{/each}
          {#if found.users.length > MOST}<li class="dim">{t.more(found.users.length - MOST)}</li>{/if}
        </ul>
      {/if}
      {#if found["after-reboot"]?.length === 0 && !found["after-reboot-unknown"].length}<p>{t.allReturn}</p>{/if}
      {#each found.limits as limit (limit)}<p class="dim"><Commands text={limit} /></p>{/each}
    </details>
    {#if found.leaving.length && session.may("operator")}<div><InUse {chosen} /></div>{/if}
  {/if}
</Section>

<style>
  .answer {
    display: flex;
    align-items: center;
    gap: var(--space-2);
    margin: 4px 0 2px;
    font-size: 1.25rem;
    font-weight: 600;
  }
  .answer :global(svg) {
    width: 18px;
    height: 18px;
  }
  .yes {
    color: var(--optimal);
  }
  .without-spare {
    color: var(--degraded);
  }
  .no {
    color: var(--failed);
  }
  .cannot-tell {
    color: var(--unknown);
  }
  details p {
    margin-top: var(--space-2);
  }
  summary {
    cursor: pointer;
  }
  ul {
    list-style: none;
  }
</style>
