<!-- Above the matrix: whether anything is wrong, who is affected, and what happened lately. -->
<script lang="ts">
  import History from "../../components/History.svelte";
  import Affected from "./Affected.svelte";
  import Summary from "./Summary.svelte";

  /** `chosen`: the cause that filters the matrix. `cramped`: a panel is open. */
  let { chosen, cramped }: { chosen: string | null; cramped: boolean } = $props();
</script>

<div class={["overview", { cramped }]}>
  <Summary {chosen} />
  <div class="side"><Affected /><History level={2} /></div>
</div>

<style>
  div {
    display: grid;
    flex: none;
    grid-template-columns: minmax(0, 1fr);
    gap: var(--space-3);
  }
  @media (min-width: 901px) {
    .overview {
      grid-template-columns: minmax(0, 2fr) minmax(0, 1fr);
    }
    /* The history comes late, and must not move the matrix. */
    .side > :global(:last-child) {
      min-height: 167px;
    }
    /* The matrix stays in sight. */
    .overview > :global(*) {
      position: relative;
      max-height: max(42vh, 300px);
      overflow: auto;
    }
  }
  @media (min-width: 1366px) {
    .overview {
      grid-template-columns: minmax(0, 5fr) minmax(0, 3fr);
    }
  }
  @media (max-width: 1600px) {
    .cramped {
      grid-template-columns: minmax(0, 1fr);
    }
    .cramped .side {
      display: none;
    }
  }
</style>
