<!-- A component with a button for its default fault and a list of the others. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import Choice from "../../components/Choice.svelte";
  import Input from "../../components/Input.svelte";
  import { lab, type Fault, type Possible } from "../../lib/lab.svelte";
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";

  interface Props {
    name: string;
    /** The WWID of a LUN. */
    wwid: string;
    possible: Possible[];
    /** The current faults of the component. */
    faults: Fault[];
    /** Whether this host serves the page. */
    own: boolean;
  }
  let { name, wwid, possible, faults, own }: Props = $props();

  let asked = $state.raw<Possible>();
  let value = $state("");
  let line: HTMLElement;

  const plain = $derived(possible[0]);
  const plainly = $derived(faults.find((each) => each.fault === plain?.name));
  const verb = $derived(plainly ? texts.lab.repair : plain ? (texts.lab.verbs[plain.name] ?? plain.name) : "");
  /** The name in the matrix. */
  const alias = $derived(status.nameOf(wwid, "") || (wwid && `…${wwid.slice(-6)}`));
  const others = $derived(possible.filter((each) => each !== plain || each.value));

  function choose(fault: string) {
    asked = possible.find((each) => each.name === fault);
    value = "";
  }
  function submit(event: SubmitEvent) {
    event.preventDefault();
    if (asked) void lab.break({ component: name, fault: asked.name, value: value.trim() });
    close();
  }
  function close() {
    asked = undefined;
    line.querySelector("select")?.focus();
  }
</script>

<li>
  <div class="line" bind:this={line}>
    <span class={["name", { wrong: faults.length }]} title={faults.map((each) => each.fault).join(", ")}>
      {name}
      {#if alias !== name}<span class="dim" title={wwid}>{alias}</span>{/if}
    </span>
    {#if others.length}
      <Choice
        label={texts.lab.moreFor(name)}
        value={asked?.name ?? ""}
        options={[["", texts.lab.moreOf], ...others.map((each): [string, string] => [each.name, each.name])]}
        onchoose={choose}
      />
    {/if}
    {#if plain}
      {const isOwn = $derived(!plainly && own && plain.name === "break")}
      <!-- One button, so that it keeps the focus. -->
      <Button
        disabled={isOwn}
        title={isOwn ? texts.lab.own : plainly ? undefined : plain.help}
        onclick={() => (plainly ? lab.repair(plainly) : lab.break({ component: name, fault: plain.name, value: "" }))}
        aria-label={texts.lab.doneTo(verb, name)}
      >
        {verb}
      </Button>
    {/if}
  </div>
  {#if asked}
    <form onsubmit={submit}>
      {#if asked.value}
        <Input
          label={`${asked.name}: ${texts.lab.value(asked.value)}`}
          hint={asked.help}
          bind:value
          required={!asked?.value.startsWith("[")}
        />
      {:else}
        <p class="dim">{asked.help}</p>
      {/if}
      <div class="actions">
        <Button kind="quiet" onclick={close}>{texts.cancel}</Button>
        <Button kind="primary" type="submit">{asked.name}</Button>
      </div>
    </form>
  {/if}
</li>

<style>
  li {
    border-top: 1px solid var(--line);
  }
  .line {
    display: flex;
    align-items: center;
    gap: var(--space-2);
    min-height: 34px;
  }
  .name {
    flex: 1;
    min-width: 0;
  }
  .wrong {
    color: var(--failed);
    font-weight: 500;
  }
  .line :global(select) {
    width: 5.6rem;
  }
  .line :global(button) {
    min-width: 4.4rem;
    justify-content: center;
  }
  form {
    display: grid;
    gap: var(--space-2);
    padding-bottom: var(--space-3);
  }
  .actions {
    display: flex;
    justify-content: flex-end;
    gap: var(--space-2);
  }
</style>
