<!-- The button that takes up an offer to declare LUNs on demand. The text of the offer stands before it. -->
<script lang="ts">
  import { post, type Schema } from "../../lib/api";
  import { session } from "../../lib/session.svelte";
  import { texts } from "../../lib/texts";
  import Button from "../Button.svelte";
  import Notice from "../Notice.svelte";

  let { offer, ondone }: { offer: Schema["OnDemandOffer"]; ondone?: () => unknown } = $props();
  const t = texts.start.onDemand;
  let busy = $state(false);
  let why = $state("");

  async function declare() {
    const done = ondone;
    [busy, why] = [true, ""];
    try {
      await post("/cluster/multipath/fabric/on-demand", { body: { component: offer.array, "on-demand": true } });
      document.getElementById("content")?.focus();
      await done?.();
    } catch (error) {
      why = error instanceof Error ? error.message : String(error);
    } finally {
      busy = false;
    }
  }
</script>

{#if session.may("admin") && !offer["at-risk"].length}
  <p><Button disabled={busy} onclick={declare}>{t.verb}</Button> <span class="dim">{offer.array}</span></p>
  {#if why}<Notice kind="error" title={t.failed}>{why}</Notice>{/if}
{/if}
