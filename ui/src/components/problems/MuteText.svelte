<!-- How long a problem is accepted or muted, by whom, and the reason as plain text. -->
<script lang="ts">
  import { moment } from "../../lib/format";
  import type { Mute } from "../../lib/status.svelte";
  import { texts } from "../../lib/texts";

  /** `subject`: that of the problem. A mute with another one covers more. */
  let { mute, subject }: { mute: Mute; subject: string | null } = $props();
  const t = texts.problems.mutes;
  /** `FOREVER` of core/doctor/mutes.py. */
  const FOREVER = 253_402_128_000;
  const scope = $derived(mute.accepted || mute.subject === subject ? "" : t.scope(mute.subject));
</script>

<span class="dim">{t.state(mute.accepted !== null, scope, mute.until >= FOREVER ? null : moment(mute.until), mute.author)}</span>
<bdi>{mute.reason}</bdi>
