/** A change of the configuration, from its review to its save. */
import type { Changed } from "./current.svelte";

export interface How {
  "dry-run": boolean;
  "no-canary": boolean;
  /** Confirmed renames of maps, each as NODE/WWID/BEFORE/AFTER. */
  renames: string[];
  /** For the history of the configuration. */
  comment: string | null;
}

export interface Write {
  title: string;
  /** Maps keep their names unless the user chooses the new ones. */
  mayKeepNames?: boolean;
  /** Send the change. Throws ApiError. */
  send: (how: How) => Promise<Changed>;
  /** The digests of the original and the current configuration. */
  made: () => string;
  now: () => string;
  /** Rebuild the change on the current configuration. Returns false if the user must resolve a conflict. */
  rebase: () => boolean;
  /** Show the errors by property (status 400). */
  refused: (errors: Record<string, string>) => void;
  written: () => void;
}
