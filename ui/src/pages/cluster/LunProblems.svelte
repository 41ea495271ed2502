<!-- The problems of a LUN, their harm, and what is unknown about it. It is empty for a healthy LUN. -->
<script lang="ts">
  import Notice from "../../components/Notice.svelte";
  import Harm from "../../components/problems/Harm.svelte";
  import LiveList from "../../components/problems/LiveList.svelte";
  import type { Schema } from "../../lib/api";
  import { texts } from "../../lib/texts";

  let { found }: { found: Schema["LunStatus"] } = $props();
  const problems = $derived(found.problems.toSorted((a, b) => Number(Boolean(a.mute)) - Number(Boolean(b.mute))));
  const impacts = $derived(found.impacts ?? []);
</script>

<Harm harm={found.harm} {impacts} {problems}>{#snippet list(some)}<LiveList problems={some} {impacts} label={texts.detail.problems} />{/snippet}</Harm>
{#each found.unknown as text (text)}<Notice kind="warning">{texts.fabric.reason(text.replace(/\.$/, ""))}</Notice>{/each}
