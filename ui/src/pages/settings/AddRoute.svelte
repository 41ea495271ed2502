<!-- The dialog that adds a route. -->
<script lang="ts">
  import ChangeDialog from "../../components/change/ChangeDialog.svelte";
  import Input from "../../components/Input.svelte";
  import { alerts, PROXMOX } from "../../lib/alerts.svelte";
  import { wish } from "../../lib/api";
  import { Change } from "../../lib/change.svelte";
  import { texts } from "../../lib/texts";
  import MailFields from "./MailFields.svelte";
  import { type Mail, mailUrl, webhookUrl } from "./urls";

  let { onclose }: { onclose: () => void } = $props();
  const t = texts.alerts.add;
  let name = $state("");
  const suggested = alerts.overview.found?.suggested ?? "";
  const hasProxmox = suggested === PROXMOX;
  let kind = $state<keyof typeof t.kinds>(hasProxmox ? "proxmox" : "mail");
  let mail = $state<Mail>({ server: "", mode: "starttls", port: null, user: "", password: "", sender: "", recipients: "" });
  let webhook = $state({ address: "", authorization: "" });
  let rawUrl = $state(hasProxmox ? "" : suggested);
  let onlyErrors = $state(false);
  let hours = $state<number | null>(null);

  function url(): string {
    if (kind === "mail") return mailUrl(mail);
    if (kind === "webhook") return webhookUrl(webhook);
    return kind === "proxmox" ? PROXMOX : rawUrl.trim();
  }

  const change = new Change(
    () =>
      wish("post", "/cluster/multipath/alerts/routes", {
        name: name.trim(),
        url: url(),
        "only-errors": onlyErrors,
        "remind-hours": hours ?? 0,
      }),
    { quick: true },
  );
  const { errors } = $derived(change);
</script>

<ChangeDialog
  {change}
  draft={[
    t.title,
    () => ({ name, kind, mail, webhook, rawUrl, onlyErrors, hours }),
    (kept) => ({ name, kind, mail, webhook, rawUrl, onlyErrors, hours } = kept),
  ]}
  title={t.title}
  verb={t.verb}
  {onclose}
>
  <Input label={t.name} error={errors["name"]} bind:value={name} required />
  <div class="controls" role="radiogroup" aria-label={t.kind}>
    {#each Object.entries(t.kinds) as [value, label] (value)}
      {#if value !== "proxmox" || hasProxmox}<label>
          <input type="radio" name="kind" {value} bind:group={kind} onchange={() => change.reset()} />
          {label}
        </label>{/if}
    {/each}
  </div>
  {#if kind === "proxmox"}
    <p class="dim">{t.proxmoxHint}</p>
  {:else if kind === "mail"}
    <MailFields bind:mail />
  {:else if kind === "webhook"}
    <Input
      label={t.url}
      hint={t.webhookHint}
      error={errors["url"]?.replace("jsons://", "https://")}
      type="url"
      bind:value={webhook.address}
      class="mono"
      spellcheck="false"
      required
    />
    <Input
      label={t.authorization}
      hint={t.authorizationHint}
      type="password"
      bind:value={webhook.authorization}
      autocomplete="new-password"
    />
  {:else}
    <Input label={t.url} hint={t.hint} bind:value={rawUrl} class="mono" spellcheck="false" required />
  {/if}
  <label><input type="checkbox" bind:checked={onlyErrors} /> {t.onlyErrors}</label>
  <Input label={t.remind} hint={t.remindHint} error={errors["remind-hours"]} type="number" min="1" max="8760" step="1" bind:value={hours} />
</ChangeDialog>
