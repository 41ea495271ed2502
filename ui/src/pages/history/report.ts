/** An incident as plain text, for a ticket or a mail. */
import {
  exactly,
  faultsOf,
  guestsOf,
  harmText,
  headlineTimes,
  type Incident,
  intervalTexts,
  isInOutages,
  keyOf,
  length,
  type Outage,
  type Outages,
  outageText,
  sortOf,
  withZone,
} from "../../lib/outages.svelte";
import { texts } from "../../lib/texts";
import { ending } from "./model";

const t = texts.history;

/** Return the report about an incident of a `history`. `during` has all of its time. It names what was not recorded. */
export function report(incident: Incident, history: Outages, during: Outages, cluster: string | null): string {
  const outages = incident["guest-outages"] ?? [];
  const lines = [
    [t.incident, incident["incident-id"], cluster, withZone(incident.start), length(incident.start, incident.end, incident.skipped)]
      .filter(Boolean)
      .join(" · "),
    `${incident.title} · ${headlineTimes(incident, exactly)}`,
  ];
  for (const harm of incident.harm) {
    const guests = outages.some(({ kinds }) => kinds.includes(harm.kind)) ? [] : guestsOf(harm);
    lines.push(`  ${[harmText(harm), guests.join(", ")].filter(Boolean).join(": ")}`);
  }
  if (incident.drops.length) lines.push(`  ${t.drops(incident.drops.length)}`);
  for (const { action, author, reason, time } of incident.actions ?? [])
    lines.push(`  ${exactly(time)} · ${t.acted(action, author, reason)}`);
  if (during.gaps.length) lines.push(t.inGap);
  if (during.cut || during.trouble || during.unseen.length || during["only-causes"].length) lines.push(t.incomplete);
  if (outages.length) lines.push("", `${t.withoutIo}:`);
  for (const outage of outages) lines.push(`  ${t.on(outage.guest, outage.nodes)}: ${outageText(outage)}`);
  const faults = incident.faults.map((place) => history.outages[place]!).sort((one, other) => one.start - other.start);
  for (const fault of faults) {
    const details = [...times(fault), ...impact(fault, incident, history), ...notifications(fault, history)];
    lines.push("", `${t.sorts[sortOf(fault)]}: ${fault.title}`, ...details.map((line) => `  ${line}`));
  }
  const own = new Set(faultsOf(incident, history).map(keyOf));
  const others = during.incidents.filter((other) => !own.has(`${other.at}-${other.id}`));
  if (others.length) lines.push("", `${t.meanwhile}:`);
  for (const other of others) lines.push(`  ${other.title} · ${headlineTimes(other, exactly)}`);
  return `${lines.join("\n")}\n`;
}

function* times(outage: Outage): Generator<string> {
  yield `${t.facts.start}: ${exactly(outage.start)}`;
  if (outage.end !== null) yield ending(outage).join(": ");
  yield `${t.facts.length}: ${length(outage.start, outage.end, outage.skipped)}`;
}

function* impact(outage: Outage, incident: Incident, { names }: Outages): Generator<string> {
  if (!outage.harm?.length) yield `${t.harm}: ${outage.harm ? t.harmless : t.notRecorded}`;
  for (const harm of outage.harm ?? []) {
    const isListed = isInOutages(harm, incident);
    if (isListed) yield `${t.harm}: ${t.on(harm.text, harm.nodes)}`;
    else for (const time of intervalTexts(harm)) yield `${t.harm}: ${t.on(harm.text, harm.nodes)} · ${time}`;
    if (harm.luns.length) yield `  ${t.report.luns}: ${harm.luns.map((wwid) => names[wwid] ?? wwid).join(", ")}`;
    if (harm.guests.length && !isListed)
      yield `  ${t.report.guests}: ${harm.guests.map(([guest, node]) => t.on(guest, [node])).join(", ")}`;
  }
  if (outage["guests-unknown"].length) yield t.guestsUnknown(outage["guests-unknown"].join(", "));
}

function* notifications(outage: Outage, { deliveries }: Outages): Generator<string> {
  const reason = outage["no-alert-reason"];
  if (outage.told === "none") yield t.untold(reason ? t.noAlert[reason].reason : "");
  if (outage.told === "not-recorded") yield `${t.columns.told}: ${t.notRecorded}`;
  for (const place of outage.deliveries) {
    const { outcome, route, targets, time, subject } = deliveries[place]!;
    yield `${t.told[outcome]}: ${t.route(route, targets)} · ${exactly(time)} · ${subject}`;
  }
}
