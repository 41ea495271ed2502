<!-- Opens a maintenance window for the parts of an answer. -->
<script lang="ts">
  import ChangeButton from "../../components/change/ChangeButton.svelte";
  import Input from "../../components/Input.svelte";
  import Notice from "../../components/Notice.svelte";
  import { wish, type Schema } from "../../lib/api";
  import { Change } from "../../lib/change.svelte";
  import { texts } from "../../lib/texts";
  import Hours from "./Hours.svelte";
  import { isSafe, type Work } from "./job";

  /** `before`: the window of the previous part, whose reason is offered again. */
  let {
    impact,
    subject,
    before,
    onstarted,
  }: { impact: Schema["Impact"]; subject: string; before: Work | undefined; onstarted: (work: Work) => void } = $props();
  const t = texts.maintenance;
  const HOURS = 2;
  let hours = $state(HOURS);
  let reason = $state("");
  let isPartnerOnline = $state(false);
  const partnerQuestion = $derived(impact["partner-question"]);

  const change = new Change(
    () => {
      const fields = {
        components: impact.components,
        seconds: Math.round(hours * 3600),
        "partner-online": isPartnerOnline,
        reason: "preview",
      };
      return hours ? wish("post", "/cluster/multipath/maintenance", fields) : null;
    },
    { also: () => ({ reason }) },
  );

  /** Pass the window on with the warnings that the preview lacked. */
  const onsaved = (work: Work) =>
    onstarted({ ...work, warnings: work.warnings.filter((text) => !change.previewed?.warnings.includes(text)) });
  const onopen = () => ([isPartnerOnline, hours, reason] = [false, HOURS, before?.reason ?? ""]);
</script>

<ChangeButton
  {change}
  draft={[`${t.start} ${subject}`, () => ({ hours, reason }), (kept) => ({ hours, reason } = kept)]}
  verb={t.start}
  kind={isSafe(impact) ? "primary" : "plain"}
  basis={impact.answer}
  {onopen}
  {onsaved}
>
  <p><strong>{subject}</strong></p>
  <p>{t.about}</p>
  <Hours bind:hours />
  <Input label={t.reason} error={change.errors["reason"]} bind:value={reason} maxlength={200} required />
  {#if partnerQuestion}<label><input type="checkbox" bind:checked={isPartnerOnline} /> {partnerQuestion} {t.partnerChecked}</label>{/if}
  {#if impact["recent-failures"]?.length}<Notice kind="warning">{impact.summary}</Notice>{/if}
  {#if change.previewed?.ports.length}
    <details>
      <summary>{t.covers(change.previewed.ports.length)}</summary>
      {change.previewed.ports.join(", ")}
    </details>
  {/if}
</ChangeButton>
