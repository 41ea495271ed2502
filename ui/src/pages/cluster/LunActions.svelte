<!-- The actions on a LUN that the user's role allows. -->
<script lang="ts">
  import Button from "../../components/Button.svelte";
  import { link, lunLink } from "../../lib/route.svelte";
  import { session } from "../../lib/session.svelte";
  import type { Row } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";
  import { lunJob, ROLES } from "../storage/lunJob";
  import LunName from "./LunName.svelte";

  let { row }: { row: Row } = $props();
</script>

<div class="controls" role="group" aria-label={texts.storage.acts}>
  {#if session.may("admin")}<LunName {row} />{/if}
  {#each ["grow", "retire"] as const as kind (kind)}
    {#if session.may(ROLES[kind])}<Button onclick={() => lunJob(kind, row.wwid, row.name)}>{texts.storage.lun[kind].open}</Button>{/if}
  {/each}
  <a href={lunLink(row.wwid)}>{texts.load.tab}</a>
  <a href={link(["luns", row.wwid])}>{texts.detail.settings}</a>
</div>
