<!-- What to do now about the subject of a link or an incident: its current problems, and the way to all others. -->
<script lang="ts">
  import List from "../../components/problems/List.svelte";
  import { link } from "../../lib/route.svelte";
  import type { Problem } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";

  let { problems }: { problems: Problem[] } = $props();
  const t = texts.history;
</script>

<List {problems} label={t.now} />
<p><a href={link(["problems"])}>{t.toProblems}</a></p>
