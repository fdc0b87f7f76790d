/** Bounds the number of incidents. The problems that exceed a share become one problem that counts them. */
import { type Incidents, isInfrastructure } from "./incident.ts";
import { clip, keyOf, type Problem, promotionKeyOf } from "./problem.ts";

export interface SharedProblem extends Problem {
  /** `infrastructure`, `host:NAME` for the consequences of a lost host, `owner:PRINCIPAL`, or `summary`. */
  readonly share: string;
}

type Pool = "infrastructure" | "host" | "owner";

/** With about 1.5 KiB for each incident, all of them fit one value of the store. */
const LIMITS: Readonly<Record<Pool, { readonly each: number; readonly total: number }>> = {
  infrastructure: { each: 50, total: 50 },
  host: { each: 25, total: 100 },
  owner: { each: 25, total: 150 },
};
const MAX_EXAMPLES = 5;

interface Excess {
  readonly examples: Problem[];
  readonly host: string | undefined;
  readonly label: string;
  count: number;
}

/** Pass the problems of lost hosts first. A problem that has an incident always keeps its place. */
export class Shares {
  readonly #incidents: Incidents;
  readonly #admitted = new Map<string, SharedProblem>();
  /** By share and by pool. */
  readonly #used = new Map<string, number>();
  /** By the key of their summary. */
  readonly #excess = new Map<string, Excess>();

  constructor(incidents: Incidents) {
    this.#incidents = incidents;
    for (const { share } of incidents.values()) this.#count(share);
  }

  add(problem: Problem): void {
    const stored = this.#incidents.get(problem.key);
    if (stored !== undefined) return void this.#admitted.set(problem.key, { ...problem, share: stored.share });
    const host = problem.hosts?.find((name) => this.#admitted.has(keyOf("host", name)) || this.#incidents.has(keyOf("host", name)));
    const pool: Pool = isInfrastructure(problem) ? "infrastructure" : host === undefined ? "owner" : "host";
    const name = { infrastructure: "", host, owner: clip(problem.owner ?? "", 64) }[pool];
    const share = `${pool}:${name}`;
    const isHalfFull = 2 * (this.#used.get(share) ?? 0) >= LIMITS[pool].each || 2 * (this.#used.get(pool) ?? 0) >= LIMITS[pool].total;
    // A promotion must neither take the place of a problem nor be counted as one.
    if (isHalfFull && problem.key === promotionKeyOf(problem.subject)) return;
    const isShareFull = (this.#used.get(share) ?? 0) >= LIMITS[pool].each;
    if (!isShareFull && (this.#used.get(pool) ?? 0) < LIMITS[pool].total) {
      this.#count(share);
      return void this.#admitted.set(problem.key, { ...problem, share });
    }
    const label = pool === "host" ? `on ${name}` : isShareFull && name !== "" ? `of ${name}` : "";
    const key = `summary/${problem.source}/${label}`;
    const excess = this.#excess.getOrInsertComputed(key, () => ({ examples: [], host: pool === "host" ? host : undefined, label, count: 0 }));
    excess.count += 1;
    if (excess.examples.length < MAX_EXAMPLES) excess.examples.push(problem);
  }

  /** By key. Lost hosts come first. */
  result(): Map<string, SharedProblem> {
    const summaries = Array.from(this.#excess, ([key, excess]) => [key, summaryOf(key, excess)] as const);
    return new Map([...this.#admitted, ...summaries]);
  }

  #count(share: string): void {
    for (const key of [share, share.split(":")[0]!]) this.#used.set(key, (this.#used.get(key) ?? 0) + 1);
  }
}

function summaryOf(key: string, { examples, host, label, count }: Excess): SharedProblem {
  const { kind, source, graceMs, hosts: ofExample } = examples[0]!;
  const subject = `other ${source} ${label}`.trim();
  const message = `further problems: ${count}, such as ${examples.map((each) => each.subject).join(", ")}. They are not reported one by one; see mesarch status`;
  const hosts = host === undefined ? ofExample : [host];
  return { key, kind, source, subject, title: `Many ${subject} have problems`, message, graceMs, hosts, share: "summary" };
}
