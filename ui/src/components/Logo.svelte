<!-- The sign of the product, as in public/icon.svg. -->
<script lang="ts">
  let { size }: { size: number } = $props();
</script>

<svg viewBox="-3.5 -3 22 22" width={size} height={size} aria-hidden="true">
  <path d="M2.5 8h2.2c2 0 2-4.5 4-4.5h4.8M4.7 8c2 0 2 4.5 4 4.5h4.8" /><circle cx="2.5" cy="8" r="0.8" />
</svg>

<style>
  svg {
    flex: none;
    border-radius: 25%;
    background: var(--accent);
    fill: none;
    stroke: var(--on-accent);
    stroke-width: 1.8;
    stroke-linecap: round;
  }
</style>
