/** The current session. Its cookie is invisible to scripts, and the browser stores no other secret. */
import { ApiError, configure, request, WITH_TICKET, type Schema } from "./api";
import { route } from "./route.svelte";
import { texts } from "./texts";

type Known = Schema["SessionDocument"];
export type Role = Known["role"];
const RANKS: Role[] = ["auditor", "operator", "admin"];
/** In the tab's storage after a sign-out, so that a reload does not sign in with Proxmox VE again. */
const LEFT = "pathfleet-signed-out";
/** Proxmox VE takes 3 s to reject a ticket. The form appears earlier. */
const BLANK_MS = 1000;

class Session {
  /** `asking`: not known yet. `away`: the agent does not respond. */
  state = $state<"asking" | "in" | "out" | "away">("asking");
  who = $state.raw<Known | null>(null);
  /** The reason for the sign-in form, if there is one. */
  why = $state("");
  /** Why the user is not signed in with Proxmox VE. Empty if that is off. */
  proxmox = $state("");
  #byTicket = false;

  constructor() {
    configure({ refused: (error) => this.#over(error) });
  }

  /** Whether the role of the session includes this one. */
  may(role: Role): boolean {
    return this.who !== null && RANKS.indexOf(this.who.role) >= RANKS.indexOf(role);
  }

  /** Read the session. The one-time link of a demo (docs/lab.md) starts one first. */
  async resume(): Promise<void> {
    const secret = route.query.get("once");
    if (secret) {
      route.set({ once: undefined });
      // Without a demo, or after the first use, the sign-in form appears.
      await request("POST", "/lab/session", { body: { secret } }).catch(() => undefined);
    }
    try {
      this.#in(await known(await request("GET", "/access/session")));
    } catch (error) {
      if (!(error instanceof ApiError && error.status === 401)) return this.#away(error);
      if (sessionStorage.getItem(LEFT)) this.proxmox = texts.session.stillThere;
      else await Promise.race([this.withProxmox(), new Promise((resolve) => setTimeout(resolve, BLANK_MS))]);
      if (this.who === null) this.state = "out";
    }
  }

  /** Sign in with the cookie of Proxmox VE, or set `proxmox` to the reason. */
  async withProxmox(): Promise<void> {
    sessionStorage.removeItem(LEFT);
    try {
      const who = await known(await request("GET", "/access/session", { headers: WITH_TICKET }));
      if (this.who === null) this.#in(who, true);
    } catch (error) {
      this.proxmox = reason(error);
    }
  }

  /** Follow a change of the user or the role in Proxmox VE. Throws ApiError. */
  async refresh(signal: AbortSignal): Promise<void> {
    if (!this.#byTicket) return;
    const who = await known(await request("GET", "/access/session", { signal }));
    if (this.#byTicket && (who.name !== this.who?.name || who.role !== this.who.role)) this.who = who;
  }

  /** Sign in with a token. Throws ApiError. */
  async begin(token: string): Promise<void> {
    const headers = { authorization: `Bearer ${token}` };
    this.#in(await known(await request("POST", "/access/session", { headers })));
  }

  async end(): Promise<void> {
    if (this.#byTicket) {
      this.#over();
      this.proxmox = texts.session.stillThere;
      return sessionStorage.setItem(LEFT, "1");
    }
    try {
      await request("DELETE", "/access/session");
    } finally {
      this.who = null;
      this.state = "out";
    }
  }

  #in(who: Known, byTicket = false): void {
    this.#byTicket = byTicket;
    configure({ csrf: who.csrf, proxmox: byTicket });
    this.who = who;
    this.why = "";
    this.state = "in";
  }

  #over(error?: ApiError): void {
    if (this.#byTicket) this.proxmox = reason(error);
    this.#byTicket = false;
    configure({ proxmox: false });
    this.who = null;
    if (this.state === "in") this.state = "out";
  }

  #away(error: unknown): void {
    this.why = error instanceof Error ? error.message : String(error);
    this.state = "away";
  }
}

function reason(error: unknown): string {
  return error instanceof ApiError && error.status !== 0 && error.code !== "unauthorized" ? error.message : "";
}

async function known(response: Response): Promise<Known> {
  return ((await response.json()) as { data: Known }).data;
}

export const session = new Session();
