/**
 * The lab of a demo cluster. Its operations are in docs/reference/lab-files.md, not in the API document, so their types
 * are here.
 */
import { ApiError, request } from "./api";

export interface Fault {
  fault: string;
  component: string;
  value: string;
}
/** A possible fault. `value` names its value, in brackets if it is optional. */
export interface Possible {
  name: string;
  help: string;
  "applies-to": string[];
  value: string;
}
export interface Known {
  node: string;
  /** Component kinds by name. */
  components: Record<string, string>;
  /** The WWIDs of LUNs by name. */
  luns: Record<string, string>;
  possible: Possible[];
  faults: Fault[];
}

/** Statuses that do not change: not signed in, no permission, no lab. */
const FINAL = [401, 403, 404];
const AGAIN_SECONDS = 3;

class Lab {
  /** The lab; null if there is none. */
  known = $state.raw<Known | null>(null);
  /** The error of the last action. */
  refused = $state("");
  /** The error of the last read. */
  lost = $state("");
  #asked = 0;
  #later: ReturnType<typeof setTimeout> | undefined;

  /** Read the lab, and try again until the answer is final. */
  find(): void {
    clearTimeout(this.#later);
    const asked = this.#ask("GET", "/lab");
    const turn = this.#asked;
    asked.catch((error: unknown) => {
      const final = error instanceof ApiError && FINAL.includes(error.status);
      if (turn === this.#asked && !final) this.#later = setTimeout(() => this.find(), AGAIN_SECONDS * 1000);
    });
  }

  leave(): void {
    clearTimeout(this.#later);
    this.#asked++;
    this.known = null;
    this.refused = this.lost = "";
  }

  /** Read again, because others can change the lab too. */
  async refresh(): Promise<void> {
    try {
      await this.#ask("GET", "/lab");
      this.lost = "";
    } catch (error) {
      this.lost = reason(error);
    }
  }

  async break(fault: Fault): Promise<void> {
    await this.#change("/lab/break", fault);
  }

  /** End one fault or all faults. */
  async repair(fault?: Fault): Promise<void> {
    await this.#change("/lab/mend", fault ?? {});
  }

  async #change(path: string, body: unknown): Promise<void> {
    try {
      await this.#ask("POST", path, body);
      this.refused = "";
    } catch (error) {
      this.refused = reason(error);
    }
  }

  /** Only the response to the latest request counts. */
  async #ask(method: string, path: string, body?: unknown): Promise<void> {
    const turn = ++this.#asked;
    const response = await request(method, path, body === undefined ? {} : { body });
    const { data } = (await response.json()) as { data: Known };
    if (turn === this.#asked) this.known = data;
  }
}

function reason(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

export const lab = new Lab();
