/**
 * Decides which links have failed (29.2). It gets only the failed tests after which some master found the tested host running.
 *
 *   failed tests   x    x    x    x    x    x
 *   the link       |<--- 15 s --->|=========|<--- 20 s --->|     listed from the first = to the last |
 *
 * So a host that is lost or reboots adds at most the tests around its return, and a report that stops coming needs no retraction.
 */
import { areMostPeers, failsOn, isMinor, MAX_TARGETS } from "../../core/model/network/links.ts";
import type { FailedLink, LinkObservation, PortFailure } from "../../wire/gen/mesarch/v1/links.ts";

const NEEDED = { rounds: 3, spanMs: 15_000 };
/** Reports that a broken connection has delayed arrive together, and count once. */
const MIN_GAP_MS = 1_500;
/** How long a failure stays in effect. A link that flaps remains one problem. */
const KEEP_MS = { steady: 20_000, intermittent: 45_000 };
const REMEMBERED_ROUNDS = 32;
export const MAX_LINKS = 256;

export type Link = Omit<FailedLink, "fromName" | "toName">;

interface Entry {
  readonly from: string;
  readonly to: string;
  readonly firstAt: number;
  countedAt: number;
  count: number;
  rounds: number[];
  /** These three are by the kind of port. */
  readonly failures: Map<string, { readonly failure: PortFailure; readonly until: number }>;
  readonly runningAt: Map<string, number>;
  readonly stoppedAt: Map<string, number>;
}

/** Times are monotonic milliseconds. */
export class LinkTable {
  readonly #entries = new Map<string, Entry>();

  get isFull(): boolean {
    return this.#entries.size >= MAX_LINKS;
  }

  /** Whether this is one of the `count` oldest failed links to that host. Minor ones come last. */
  isAmongFirst(from: string, to: string, count: number): boolean {
    const own = this.#entries.get(`${from} ${to}`);
    if (own === undefined) return false;
    const rank = ({ failures }: Entry): number => Number(isMinor({ failures: Array.from(failures.values(), ({ failure }) => failure) }));
    const inbound = [...this.#entries.values()].filter((entry) => entry.to === to);
    return inbound.sort((a, b) => rank(a) - rank(b)).indexOf(own) < count;
  }

  /** Neither one host nor minor failures can fill the table. */
  hasRoomFor({ from, to, failures }: Pick<Link, "from" | "to" | "failures">): boolean {
    if (this.#entries.has(`${from} ${to}`)) return true;
    if (this.#entries.size >= MAX_LINKS / 2 && isMinor({ failures })) return false;
    return !this.isFull && this.#entries.values().reduce((count, entry) => count + Number(entry.from === from), 0) < MAX_TARGETS;
  }

  add({ from, to, round, failures, running, stopped }: LinkObservation, now: number): void {
    if (!this.hasRoomFor({ from, to, failures })) return;
    const earlier = this.#entries.get(`${from} ${to}`);
    const continues = earlier !== undefined && (currentFailures(earlier, now).length > 0 || failures.some(({ isIntermittent }) => isIntermittent));
    const entry = continues ? earlier : newEntry(from, to, now);
    this.#entries.set(`${from} ${to}`, entry);
    for (const failure of failures) {
      entry.failures.set(failure.kind, { failure, until: now + KEEP_MS[failure.isIntermittent ? "intermittent" : "steady"] });
    }
    for (const kind of running) entry.runningAt.set(kind, now);
    for (const kind of stopped) entry.stoppedAt.set(kind, now);
    if (entry.rounds.includes(round)) return;
    entry.rounds = [round, ...entry.rounds].slice(0, REMEMBERED_ROUNDS);
    if (now - entry.countedAt < MIN_GAP_MS) return;
    entry.count += 1;
    entry.countedAt = now;
  }

  /** `recent` has those that are not listed yet. It also forgets old entries, so call it regularly. */
  read(now: number): Record<"listed" | "recent", Link[]> {
    const links = { listed: [] as Link[], recent: [] as Link[] };
    for (const [key, entry] of this.#entries) {
      const { from, to, count, firstAt, countedAt, runningAt, stoppedAt } = entry;
      const failures = currentFailures(entry, now);
      if (failures.length === 0 && now - countedAt >= KEEP_MS.intermittent) this.#entries.delete(key);
      if (failures.length === 0) continue;
      // A firewall may reject one master's connections, and admit another's.
      const isRecent = (at = -Infinity): boolean => now - at < KEEP_MS.steady;
      const stopped = [...stoppedAt].flatMap(([kind, at]) => (isRecent(at) && !isRecent(runningAt.get(kind)) ? kind : []));
      links[count >= NEEDED.rounds && countedAt - firstAt >= NEEDED.spanMs ? "listed" : "recent"].push({ from, to, failures, stopped });
    }
    return links;
  }
}

function newEntry(from: string, to: string, firstAt: number): Entry {
  return { from, to, firstAt, countedAt: -Infinity, count: 0, rounds: [], failures: new Map(), runningAt: new Map(), stoppedAt: new Map() };
}

function currentFailures({ failures }: Entry, now: number): PortFailure[] {
  return [...failures.values()].flatMap(({ failure, until }) => (now < until ? failure : []));
}

/** Returns the hosts that most peers cannot reach in the tunnel (29.4). `members` counts the hosts of the cluster network. */
export function cutOffHosts(links: readonly Link[], members: number): string[] {
  const tunnels = links.filter((link) => failsOn(link, "tunnel"));
  const byTester = Map.groupBy(tunnels, ({ from }) => from);
  // A host that reaches few peers probably has the fault itself.
  const credible = tunnels.filter(({ from }) => !areMostPeers(byTester.get(from)!.length, members));
  // A blocked tunnel fails the tests of both ends. Otherwise the host's firewall drops only the tests.
  const real = credible.filter(({ to, failures }) => byTester.has(to) || failures.some(({ symptom }) => symptom === "large"));
  const hosts = [...Map.groupBy(real, ({ to }) => to)].flatMap(([host, inbound]) => (areMostPeers(inbound.length, members) ? host : []));
  return 2 * hosts.length < members ? hosts : [];
}
