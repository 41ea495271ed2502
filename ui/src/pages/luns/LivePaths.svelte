<!-- The current paths of a LUN on a node. They are read again when the cell changes. -->
<script lang="ts">
  import Notice from "../../components/Notice.svelte";
  import PathGroups from "../../components/PathGroups.svelte";
  import { get } from "../../lib/api";
  import { status, type Cell } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";

  let { wwid, node, cell }: { wwid: string; node: string; cell: Cell } = $props();

  const asked = $derived.by(() => {
    void cell;
    return get("/nodes/{node}/disks/multipath/{wwid}", { path: { node, wwid } });
  });
</script>

{#await asked}
  <p class="dim">{texts.loading}</p>
{:then map}
  <PathGroups {map} causes={status.causesAt(wwid, node)} />
{:catch error}
  <Notice kind="warning" title={texts.detail.liveFailed}>{error.message}</Notice>
{/await}
