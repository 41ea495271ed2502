<!-- The lab panel of a demo, beside the matrix. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import Outcome from "../../components/change/Outcome.svelte";
  import Notice from "../../components/Notice.svelte";
  import Panel from "../../components/Panel.svelte";
  import { lab, type Fault, type Known } from "../../lib/lab.svelte";
  import { route } from "../../lib/route.svelte";
  import { texts } from "../../lib/texts";
  import LabPart from "./LabPart.svelte";

  let { known }: { known: Known } = $props();

  // others can change the lab too
  lab.question.follow({ every: 3000 });
  let heading: HTMLElement;
  /** Kinds with few components and visible effects are open first. A large lab has thousands of others. */
  let open = $state(["switch", "controller", "host"]);

  const groups = $derived(
    Object.keys(texts.lab.kinds)
      .map((kind) => ({
        kind,
        names: Object.keys(known.components).filter((name) => known.components[name] === kind),
        possible: known.possible.filter((each) => each["applies-to"].includes(kind)),
      }))
      .filter((group) => group.names.length && group.possible.length),
  );

  function toggled(kind: string, now: boolean) {
    open = [...open.filter((each) => each !== kind), ...(now ? [kind] : [])];
  }

  /** The pressed button disappears with its fault. */
  function repair(fault?: Fault) {
    heading.focus();
    void lab.repair(fault);
  }
</script>

<Panel title={texts.lab.title} onclose={() => route.set({ lab: undefined })}>
  {#if lab.question.why}<Notice kind="warning" title={texts.lab.lost} why={lab.question.why} />{/if}
  <Outcome action={lab.action} isQuiet />

  <div>
    <section class="now" aria-label={texts.lab.wrong}>
      <header>
        <h3 tabindex="-1" bind:this={heading}>{texts.lab.wrong}</h3>
        {#if known.faults.length}<Button onclick={() => repair()}>{texts.lab.repairAll}</Button>{/if}
      </header>
      {#if known.faults.length}
        <ul aria-label={texts.lab.wrong}>
          {#each known.faults as fault (`${fault.component} ${fault.fault} ${fault.value}`)}
            {const name = $derived([fault.fault, fault.value].filter(Boolean).join(" "))}
            <li>
              <span class="name">{fault.component} <span class="dim">{name}</span></span>
              <Button onclick={() => repair(fault)} aria-label={texts.lab.repairOf(name, fault.component)}>{texts.lab.repair}</Button>
            </li>
          {/each}
        </ul>
      {:else}
        <p class="dim">{texts.lab.nothing}</p>
      {/if}
    </section>

    <section aria-label={texts.lab.parts}>
      {#each groups as group (group.kind)}
        <details open={open.includes(group.kind)} ontoggle={(event) => toggled(group.kind, event.currentTarget.open)}>
          <summary>{texts.lab.kinds[group.kind]} <span class="dim number">{group.names.length}</span></summary>
          {#if open.includes(group.kind)}
            <ul aria-label={texts.lab.kinds[group.kind]}>
              {#each group.names as name (name)}
                <LabPart
                  {name}
                  wwid={known.luns[name] ?? ""}
                  possible={group.possible}
                  faults={known.faults.filter((each) => each.component === name)}
                  own={name === known.node}
                />
              {/each}
            </ul>
          {/if}
        </details>
      {/each}
    </section>
  </div>
</Panel>

<style>
  header,
  li {
    display: flex;
    justify-content: space-between;
    align-items: center;
    gap: var(--space-2);
    min-height: 32px;
  }
  ul {
    list-style: none;
  }
  li {
    border-bottom: 1px solid var(--line);
  }
  .name {
    min-width: 0;
  }
  .now {
    position: sticky;
    top: calc(-1 * var(--space-3));
    max-height: 30vh;
    overflow: auto;
    background: var(--surface);
  }
  details {
    border-top: 1px solid var(--line);
  }
  summary {
    padding: var(--space-2) 0;
    font-weight: 600;
  }
</style>
