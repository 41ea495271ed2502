<!-- The dialog that grows or retires a LUN: first the plan, then the steps. -->
<script lang="ts">
  import { untrack } from "svelte";
  import ChangeDialog from "../../components/change/ChangeDialog.svelte";
  import Commands from "../../components/Commands.svelte";
  import Field from "../../components/Field.svelte";
  import Notice from "../../components/Notice.svelte";
  import { wish } from "../../lib/api";
  import { Change } from "../../lib/change.svelte";
  import { texts } from "../../lib/texts";
  import { WORK_SECONDS } from "./known.svelte";
  import { linesOf, outcome, together, type Course, type Kind, type Line } from "./lun";
  import LunOutlook from "./LunOutlook.svelte";
  import Silent from "./Silent.svelte";

  interface Props {
    kind: Kind;
    wwid: string;
    name: string;
    /** `done`: something may have changed. */
    onclose: (done: boolean) => void;
  }
  let { kind, wwid, name, onclose }: Props = $props();
  const t = texts.storage.lun;
  let without = $state<string[]>([]);
  let word = $state("");

  const change = new Change<Course>(
    () => wish("post", `/cluster/multipath/wwid/{wwid}/${kind}`, { without }, { path: { wwid }, seconds: WORK_SECONDS }),
    { unverifiable: untrack(() => kind) === "grow" },
  );
  const outlook = $derived(change.previewed?.outlook);
  const verb = $derived(without.length ? t[kind].verbWithout(without.join(", ")) : t[kind].verb);
</script>

{#snippet steps(lines: Line[])}
  {#if lines.length}
    <div>
      <h3>{t.steps}</h3>
      <ol>
        {#each lines as line, at (at)}<li>
            {#if line.failed}<strong>{t.failed}</strong>{" "}{/if}{line.text}
          </li>{/each}
      </ol>
    </div>
  {/if}
{/snippet}

<ChangeDialog
  {change}
  title={t[kind].title(name)}
  {verb}
  kind={kind === "retire" ? "danger" : "primary"}
  ready={kind === "grow" || word.trim() === wwid}
  onsaved={() => true}
  {onclose}
>
  <p>{t[kind].about}</p>
  {#if kind === "retire"}
    <Field label={texts.storage.typeIt(wwid)}>
      {#snippet children(control)}<input {...control} class="mono" bind:value={word} autocomplete="off" spellcheck="false" />{/snippet}
    </Field>
  {/if}
  <!-- The server makes no plan for what no consent allows. -->
  {#if outlook && !change.plan && !change.error}
    <Notice kind="error" title={texts.change.refused}>
      {#each outlook.against as text, at (at)}<p><Commands {text} /></p>{/each}
    </Notice>
  {/if}
  <Silent reasons={outlook?.["cannot-tell"] ?? {}} bind:without />
  {@render steps(linesOf(change.error))}
  {#snippet below()}{#if outlook}<LunOutlook {outlook} />{/if}{/snippet}
  {#snippet result(course)}
    {@render steps(together(course.steps))}
    <Notice>{outcome(course, outlook?.place)}</Notice>
    {#each course.result && "remarks" in course.result ? course.result.remarks : [] as remark, at (at)}<Notice kind="warning">
        <Commands text={remark} />
      </Notice>{/each}
  {/snippet}
</ChangeDialog>

<style>
  ol {
    margin: var(--space-1) 0 0;
    padding-left: var(--space-6);
  }
  strong {
    color: var(--failed);
  }
</style>
