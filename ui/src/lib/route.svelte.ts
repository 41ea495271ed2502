/**
 * The current page: `#/luns/WWID?node=NAME`. It is in the hash because the web UI can be below any path, and
 * because browsers do not send the hash.
 */
class Route {
  #hash = $state(current());
  /** The parts of the path, for example `["nodes", "pve1"]`. */
  parts = $derived(parse(this.#hash).parts);
  query = $derived(parse(this.#hash).query);

  constructor() {
    addEventListener("hashchange", () => (this.#hash = current()));
  }

  /** Change the query without a new history entry. undefined and "" remove a name. */
  set(changes: Record<string, string | undefined>): void {
    const query = new URLSearchParams(this.query);
    for (const [name, value] of Object.entries(changes)) {
      if (value) query.set(name, value);
      else query.delete(name);
    }
    this.#replace(link(this.parts, Object.fromEntries(query)));
  }

  #replace(hash: string): void {
    if (hash === location.hash) return;
    history.replaceState(null, "", hash);
    this.#hash = hash;
  }
}

/** Return the `href` of a page. */
export function link(parts: string[], query: Record<string, string> = {}): string {
  const text = new URLSearchParams(query).toString();
  return `#/${parts.map(encodeURIComponent).join("/")}${text ? `?${text}` : ""}`;
}

/** Return the `href` of a guest's page. Guests on several nodes can have one name. */
export const guestLink = ({ name, node }: { name: string; node?: string | null }) => link(["guests", name], node ? { node } : {});

/** Return the `href` of a LUN's page. It shows the paths of `node`, or else those of the worst node. */
export const lunLink = (wwid: string, node?: string | null) => link(["luns", wwid], node ? { node } : {});

/** Former addresses, which bookmarks and sent alerts can have. */
const MOVED: [former: RegExp, now: string][] = [
  [/^#\/?(doctor|alerts)\/?(?=\?|$)/, "#/problems"],
  [/^#\/?problems\/alerts\b/, "#/settings"],
  [/^#\/?configuration\/luns\b/, "#/luns"],
  [/^#\/?luns\/([^/?]+)\/performance\b/, "#/luns/$1"],
  [/^#\/?maintenance\b/, "#/fabric"],
];

/** Return the hash, after replacing a former address. */
function current(): string {
  let hash = location.hash;
  for (const [former, now] of MOVED) hash = hash.replace(former, now);
  const { parts, query } = parse(hash);
  const lun = query.get("lun");
  if (lun && (parts[0] ?? "cluster") === "cluster") hash = lunLink(lun, query.get("node"));
  if (hash !== location.hash) history.replaceState(null, "", hash);
  return hash;
}

function parse(hash: string): { parts: string[]; query: URLSearchParams } {
  const [path = "", query = ""] = hash.replace(/^#\/?/, "").split(/\?(.*)/s);
  return { parts: path.split("/").filter(Boolean).map(decoded), query: new URLSearchParams(query) };
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

export const route = new Route();
