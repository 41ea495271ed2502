<!-- The report on the SAN, as the server renders it. The address has the range and the component. -->
<script lang="ts">
  import Button from "../components/Button.svelte";
  import Input from "../components/Input.svelte";
  import Notice from "../components/Notice.svelte";
  import Page from "../components/Page.svelte";
  import { get } from "../lib/api";
  import { follow, NO_EVENT } from "../lib/question.svelte";
  import { link, route } from "../lib/route.svelte";
  import { status } from "../lib/status.svelte";
  import { texts } from "../lib/texts";
  import { Model, title } from "./fabric/model";
  import { download, showing } from "./report/page";

  const t = texts.sanReport;
  const FIELDS = ["since", "until", "component"] as const;
  const id = $props.id();
  const query: Partial<Record<(typeof FIELDS)[number], string>> = $derived(
    Object.fromEntries([...route.query].filter(([name]) => FIELDS.some((field) => field === name))),
  );
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  // a report states its time, so it stays as it is while it is read or printed
  const report = follow((query, signal) => get("/cluster/multipath/report/page", { query, signal, seconds: 120 }), {
    query: () => ({ ...query, zone, "utc-offset": -new Date().getTimezoneOffset() }),
    state: NO_EVENT,
    every: Infinity,
  });
  const fabric = follow(() => get("/cluster/multipath/fabric"), { state: NO_EVENT, every: Infinity });
  const parts = $derived(fabric.found && new Model(fabric.found, [], [], status.columns).parts);
  const links = $derived(
    Object.entries(t.ranges).map(([since, title]) => ({
      title,
      href: link(["report"], { since, ...(query.component && { component: query.component }) }),
      current: (query.since ?? "30d") === since && !query.until,
    })),
  );

  function onsubmit(event: SubmitEvent & { currentTarget: HTMLFormElement }) {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    const typed = FIELDS.map((name) => [name, String(form.get(name)).trim()] as const);
    if (typed.every(([name, value]) => value === (query[name] ?? ""))) void report.ask();
    else location.hash = link(["report"], Object.fromEntries(typed.filter(([, value]) => value)));
  }
</script>

<Page title={t.title} tabs={{ label: texts.history.range, links }}>
  {#snippet actions()}
    <Button disabled={!report.found} onclick={() => download(report.found!)}>{t.download}</Button>
    <Button disabled={!report.found} onclick={() => print()}>{t.print}</Button>
  {/snippet}
  <form class="controls" {onsubmit}>
    {#each FIELDS as name (name)}
      {const list = $derived(name === "component" ? id : undefined)}
      <Input {name} {list} size={24} label={t.labels[name]} placeholder={t.examples[name]} value={query[name] ?? ""} />
    {/each}
    <Button type="submit" disabled={report.asking}>{t.show}</Button>
    <datalist {id}>
      {#each parts?.values() ?? [] as part (part.id)}<option value={part.id} label={title(part, parts!)}></option>{/each}
    </datalist>
  </form>
  <p class="dim">{t.zone(zone)}</p>
  {#if report.why}<Notice kind="error" title={t.unread} why={report.why} />{/if}
  {#if report.found}
    <div class="card report" {@attach showing(report.found)}></div>
  {:else if !report.why}
    <p class="dim">{texts.loading}</p>
  {/if}
</Page>

<style>
  form {
    align-items: end;
  }
  @media print {
    :global(body:has(.report) :not(:has(.report), .report)) {
      display: none !important;
    }
    :global(:has(.report)),
    .report {
      display: block !important;
      height: auto !important;
      overflow: visible !important;
      border: 0;
      background: none !important;
      color-scheme: light !important;
    }
  }
</style>
