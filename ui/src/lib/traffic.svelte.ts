/** The I/O through parts of the SAN, read again and again while a component shows it. */
import { get, type Schema } from "./api";

export type Series = Schema["ClusterIo"]["series"];
const REFRESH_MS = 10_000;

export class Traffic {
  found = $state.raw<Schema["ClusterIo"] | null>(null);
  why = $state("");

  /** Create it while a component starts. Nothing is read while `query` returns null. */
  constructor(query: () => { component: string[]; luns?: boolean } | null) {
    $effect(() => {
      const [asked, asking] = [query(), new AbortController()];
      if (!asked) return;
      let timer: ReturnType<typeof setTimeout>;
      // The pause begins after the response, which takes seconds for 1,000 nodes.
      const later = () => {
        if (!asking.signal.aborted) timer = setTimeout(() => (document.hidden ? later() : void read()), REFRESH_MS);
      };
      const read = () =>
        get("/cluster/multipath/io", { query: asked, seconds: 150, signal: asking.signal }).then(
          (answer) => ([this.found, this.why] = [answer, ""]),
          (error: unknown) => !asking.signal.aborted && ([this.found, this.why] = [null, error instanceof Error ? error.message : String(error)]),
        ).finally(later);
      void read();
      return () => (clearTimeout(timer), asking.abort());
    });
  }
}

/** What charts and tables show of a sample. */
export const MEASURES = {
  requests: (rates: Schema["Rates"]) => rates.iops,
  throughput: (rates: Schema["Rates"]) => (rates["read-bytes"] + rates["write-bytes"]) / 1e6,
  latency: (rates: Schema["Rates"]) => rates["latency-ms"],
};
export type Measure = keyof typeof MEASURES;
export const ALL_MEASURES = Object.keys(MEASURES) as Measure[];
