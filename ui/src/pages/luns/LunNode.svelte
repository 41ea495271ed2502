<!-- A LUN on one node: its users, and the ports of each path. -->
<script lang="ts">
  import Table from "../../components/Table.svelte";
  import type { Schema } from "../../lib/api";
  import { portName } from "../../lib/names";
  import { link } from "../../lib/route.svelte";
  import { texts } from "../../lib/texts";
  import { shortened } from "../fabric/model";

  type Here = Schema["LunStatus"]["nodes"][number];
  /** `names`: those that admins gave to parts, by id. */
  let { here, map, names }: { here: Here; map: Schema["MapRow"] | null; names: Record<string, string> } = $props();
  const t = texts.detail;
  const SIGNS: Record<string, string> = { usable: "✓", standby: "◦", down: "✕", unknown: "?" };
  const { node, paths } = $derived(here);
  const named = (id: string) => names[id] ?? id.replace(/^controller:.*\/|^\w+:/, "");

  /** The priorities that multipathd gives to the states of ALUA, and 80 more for a preferred port (prioritizers/alua.c). */
  const ACCESS: Record<number, string> = { 50: "optimized", 130: "optimized", 10: "non-optimized", 90: "non-optimized" };

  /** Return whether a usable path is optimized, if the node responds and the path's priority or ANA state shows that. */
  function access({ state, initiator, target }: Here["paths"][number]): string | undefined {
    const rows = state === "usable" ? map?.["path-groups"].flatMap((group) => group.paths) : [];
    const own = rows?.find((row) => row.state === "usable" && row.initiator === initiator && row.target === target);
    if (map?.nvme) return Object.values(ACCESS).find((word) => word === own?.checker);
    // Other prioritizers can give one of these numbers too.
    const isAlua = rows?.every((row) => row.state !== "usable" || row.priority in ACCESS);
    return own && isAlua ? ACCESS[own.priority] : undefined;
  }
</script>

{#snippet port(part: string, id: string, name: string | null)}
  <td><a href={link(["fabric"], { part })} title={portName(id)} class={{ mono: !name }}>{name ?? shortened(id)}</a></td>
{/snippet}

{#if here.use !== "needed" && here.use !== "unused"}
  <p>
    <span class="dim">{texts.problems.terms.users}</span>
    {t.users(
      here.users.map(({ kind, name }) => (t.userKinds[kind] ?? "") + name),
      Boolean(here["users-known"]),
    )}
  </p>
{/if}
{#if here["use-reason"]}<p class="dim">{here["use-reason"]}</p>{/if}
<Table label={t.pathsOn(node)} columns={t.pathHeads} rows={paths} key={(path) => paths.indexOf(path)}>
  {#snippet row(path)}
    <td class={path.state}>
      <span aria-hidden="true">{SIGNS[path.state] ?? "▲"}</span>{"\u00a0"}{access(path) ??
        t.pathStates[path.state] ??
        path.state}{#if path.maintenance !== null}, {texts.maintenance.held}{/if}
    </td>
    {@render port(path["host-port"], path.initiator, path["initiator-name"] ?? path["initiator-device"])}
    <td>{(path.switches.length ? path.switches : [path.fabric]).map(named).join(", ")}</td>
    {@render port(path["array-port"], path.target, path["target-name"])}
    <td>{path.controller ? named(path.controller) : "–"}</td>
  {/snippet}
</Table>

<style>
  td {
    font-size: var(--text-s);
  }
  td:first-child {
    overflow-wrap: normal;
  }
  .down {
    color: var(--failed);
    font-weight: 600;
  }
  .unsteady,
  .returning {
    color: var(--degraded);
  }
  .usable span {
    color: var(--optimal);
  }
</style>
