/** An incident as plain text, for a ticket or a mail. */
import {
  exactly,
  faultsOf,
  guestsOf,
  harmText,
  type Incident,
  intervalTexts,
  keyOf,
  length,
  type Outage,
  type Outages,
  sortOf,
  withZone,
} from "../../lib/outages.svelte";
import { texts } from "../../lib/texts";
import { ending } from "./model";

const t = texts.history;

/** Return the report about an incident of a `history`. `during` has all of its time. It names what was not recorded. */
export function report(incident: Incident, history: Outages, during: Outages, cluster: string | null): string {
  const lines = [
    [t.incident, cluster, withZone(incident.start), length(incident.start, incident.end, incident.skipped)].filter(Boolean).join(" · "),
    incident.title,
  ];
  for (const harm of incident.harm) lines.push(`  ${[harmText(harm), guestsOf(harm).join(", ")].filter(Boolean).join(": ")}`);
  if (incident.drops.length) lines.push(`  ${t.drops(incident.drops.length)}`);
  for (const { action, author, reason, time } of incident.actions ?? [])
    lines.push(`  ${exactly(time)} · ${t.acted(action, author, reason)}`);
  if (during.gaps.length) lines.push(t.inGap);
  if (during.cut || during.trouble || during.unseen.length || during["only-causes"].length) lines.push(t.incomplete);
  const faults = incident.faults.map((place) => history.outages[place]!).sort((one, other) => one.start - other.start);
  for (const fault of faults) {
    const details = [...times(fault), ...impact(fault, history), ...notifications(fault, history)];
    lines.push("", `${t.sorts[sortOf(fault)]}: ${fault.title}`, ...details.map((line) => `  ${line}`));
  }
  const own = new Set(faultsOf(incident, history).map(keyOf));
  const others = during.incidents.filter((other) => !own.has(`${other.at}-${other.id}`));
  if (others.length) lines.push("", `${t.meanwhile}:`);
  for (const { title, start, end, skipped } of others) lines.push(`  ${title} · ${exactly(start)} · ${length(start, end, skipped)}`);
  return `${lines.join("\n")}\n`;
}

function* times(outage: Outage): Generator<string> {
  yield `${t.facts.start}: ${exactly(outage.start)}`;
  if (outage.end !== null) yield ending(outage).join(": ");
  yield `${t.facts.length}: ${length(outage.start, outage.end, outage.skipped)}`;
}

function* impact(outage: Outage, { names }: Outages): Generator<string> {
  if (!outage.harm?.length) yield `${t.harm}: ${outage.harm ? t.harmless : t.notRecorded}`;
  for (const harm of outage.harm ?? []) {
    for (const time of intervalTexts(harm)) yield `${t.harm}: ${t.on(harm.text, harm.nodes)} · ${time}`;
    if (harm.luns.length) yield `  ${t.report.luns}: ${harm.luns.map((wwid) => names[wwid] ?? wwid).join(", ")}`;
    if (harm.guests.length) yield `  ${t.report.guests}: ${harm.guests.map(([guest, node]) => t.on(guest, [node])).join(", ")}`;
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
