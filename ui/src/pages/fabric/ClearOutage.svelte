<!-- The statement that the cause of an outage during a window is gone, which allows that work again. -->
<script lang="ts">
  import ChangeButton from "../../components/change/ChangeButton.svelte";
  import Input from "../../components/Input.svelte";
  import { wish } from "../../lib/api";
  import { Change } from "../../lib/change.svelte";
  import { WORK_OUTAGE } from "../../lib/problems.svelte";
  import { texts } from "../../lib/texts";

  let { window, ondone }: { window: number; ondone: () => void } = $props();
  const t = texts.problems;
  let reason = $state("");
  const change = new Change(
    () => wish("post", "/cluster/multipath/problems/accept", { id: `${WORK_OUTAGE}:window-${window}`, action: "decommission" }),
    {
      also: () => ({ reason: reason.trim() }),
    },
  );
</script>

<ChangeButton
  {change}
  draft={[`outage ${window}`, () => ({ reason }), (kept) => ({ reason } = kept)]}
  verb={t.accept.clear.verb}
  onopen={() => (reason = "")}
  onsaved={ondone}
>
  <Input label={t.mutes.reason} hint={t.mutes.reasonHint} error={change.errors["reason"]} bind:value={reason} maxlength={400} />
</ChangeButton>
