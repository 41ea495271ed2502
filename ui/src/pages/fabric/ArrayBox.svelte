<!-- An array with its controllers and ports. Without ALUA, there are only ports. -->
<script lang="ts">
  import { texts } from "../../lib/texts";
  import PartButton, { type Context } from "./PartButton.svelte";
  import PortList from "./PortList.svelte";

  let { id, name, context }: { id: string; name: string; context: Context } = $props();
  const controllers = $derived(context.model.fabric.controllers.filter((each) => each.array === id));
  const others = $derived(context.model.arrayPorts(id, null));
</script>

<li class={["box", { on: context.connected.has(id) }]}>
  <PartButton ids={[id]} {context} label={texts.fabric.names.array(name)}><strong>{name}</strong></PartButton>
  {#each controllers as controller (controller.id)}
    <div class="controller inner">
      <PortList rows={context.model.arrayPorts(id, controller.id)} {context} />
      <PartButton ids={[controller.id]} {context}>
        {texts.fabric.names.controllerShort(context.model.parts.get(controller.id)!.name)}
      </PartButton>
    </div>
  {/each}
  {#if others.length}<div class="inner"><PortList rows={others} {context} /></div>{/if}
</li>

<style>
  .controller {
    display: grid;
    grid-template-columns: minmax(0, 1.2fr) minmax(0, 1fr);
  }
  /* The end of the name tells controllers apart. */
  .controller > :global(button .text) {
    white-space: normal;
  }
</style>
