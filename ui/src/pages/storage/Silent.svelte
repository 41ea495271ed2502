<!-- Nodes that did not respond. You can leave out those that are down. -->
<script lang="ts">
  import { status } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import { natural } from "../../lib/typed";

  interface Props {
    /** The reasons by node. */
    reasons: Readonly<Record<string, string>>;
    /** The nodes to leave out. */
    without: string[];
  }
  let { reasons, without = $bindable() }: Props = $props();
  const t = texts.storage.lun;
  const id = $props.id();
  const isOnline = (node: string) => status.columns.get(node)?.head.online === 1;
  /** A node that is left out is no longer asked, but keeps its checkbox. */
  const shown = $derived({ ...Object.fromEntries(without.map((node) => [node, ""])), ...reasons });

  // a node that returned cannot be left out, because its checkbox is gone
  $effect(() => {
    if (without.some(isOnline)) without = without.filter((node) => !isOnline(node));
  });

  function leaveOut(node: string, isLeftOut: boolean) {
    const others = without.filter((other) => other !== node);
    without = isLeftOut ? [...others, node].sort(natural) : others;
  }
</script>

{#each Object.entries(shown).sort(([a], [b]) => natural(a, b)) as [node, why], at (node)}
  <div>
    {#if isOnline(node)}
      <p>{t.online(node)}</p>
    {:else}
      <label>
        <input
          type="checkbox"
          value={node}
          bind:checked={() => without.includes(node), (isLeftOut) => leaveOut(node, isLeftOut)}
          aria-describedby="{id}-{at}"
        />
        {t.leaveOut(node)}
      </label>
    {/if}
    <p class="dim" id="{id}-{at}">{why}</p>
  </div>
{/each}
