/** Opens the dialog that grows or retires a LUN. */
import { mount, unmount } from "svelte";
import { current } from "../configuration/current.svelte";
import type { Kind } from "./lun";
import LunWork from "./LunWork.svelte";

export const ROLES = { grow: "operator", retire: "admin" } as const;

/** The dialog belongs to no button, because those of a retired LUN vanish before the user has read the last step. */
export function lunJob(kind: Kind, wwid: string, name: string): void {
  const closed = new AbortController();
  addEventListener("hashchange", () => onclose(false), { signal: closed.signal });
  function onclose(done: boolean) {
    if (done) void current.read();
    if (!closed.signal.aborted) queueMicrotask(() => void unmount(dialog));
    closed.abort();
  }
  const dialog = mount(LunWork, { target: document.querySelector("main")!, props: { kind, wwid, name, onclose } });
}
