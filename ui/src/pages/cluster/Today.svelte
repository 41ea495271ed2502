<!-- What happened lately in the whole cluster. -->
<script lang="ts">
  import History from "../../components/History.svelte";
</script>

<History level={2} />
