/** The alerts and their routes. */
import { get, type Schema } from "./api";
import { moment } from "./format";
import { Question } from "./question.svelte";
import { status, type Problem } from "./status.svelte";
import { texts } from "./texts";

type Alert = Schema["AlertEntry"];
export type Route = Schema["RouteEntry"];

/** The route to the notifications of Proxmox VE. */
export const PROXMOX = "proxmox:";

export const alerts = {
  overview: new Question(() => get("/cluster/multipath/alerts"), { state: () => [status.warnings], every: 5000 }),
};

/** Return what a trouble means for alerts. Without the store, each node still sends its own outages. */
export function troubleTitle({ routes, unread }: Schema["Overview"]): string {
  const isStoreDown = status.problems.some(({ code }) => code === "store-unavailable" || code === "no-quorum");
  return isStoreDown && (routes.length || unread) ? texts.alerts.onlyOutages : texts.alerts.trouble;
}

/** Return the alerts of a problem. One about several LUNs has an alert for each, or one for the cluster. */
export function alertsOf({ id, code, cause, cells }: Problem, all: Alert[]): Alert[] {
  const subjects = cause || !cells.length ? [] : ["cluster", ...cells.flatMap(({ luns }) => luns)];
  const ids = new Set([id, ...subjects.map((subject) => `${code}:${subject}`)]);
  return all.filter((each) => ids.has(each.id));
}

/** Return the last result of a route. */
export function resultOf(route: Route): string {
  const t = texts.alerts;
  const lost = route.lost ? t.lost(route.lost) : "";
  if (route.failing !== null) return t.failing(moment(route.failing), route.error ?? "", route.waiting) + lost;
  const done = route.target === PROXMOX ? t.handedOver : t.accepted;
  return (route.accepted === null ? t.unused : done(moment(route.accepted))) + lost;
}
