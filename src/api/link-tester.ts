/**
 * The rounds in which an agent or a master tests its links (29.1). It reports what failed, and the masters decide whether that is a link.
 * A host that has failed lately is also tested between the rounds.
 *
 * An agent retests a master's host only for 24 s after its turn, unless its link is one of the first 16 to that host that a master has
 * confirmed.
 */
import type { ProbePort } from "../core/interfaces/link-prober.ts";
import { isSymptom, type PortOutcome, ROUND_MS } from "../core/model/network/links.ts";
import { abortable, delay, repeat } from "../util/async/abort.ts";
import type { Clock } from "../util/async/clock.ts";
import type { Random } from "../util/base/random.ts";
import type { LinkPort, LinkResult, LinkTarget, PortFailure } from "../wire/gen/mesarch/v1/links.ts";

export interface LinkTesterDeps {
  readonly targets: () => readonly LinkTarget[];
  /** These are tested between the rounds too. */
  readonly urgentHosts?: () => readonly string[];
  readonly probe: ProbePort;
  /** Called after each round, with the targets that failed. */
  readonly onRound: (round: number, failed: LinkResult[]) => void;
  readonly clock: Clock;
  readonly random: Random;
}

/** The pause varies, so that the tests do not keep missing a link that flaps at their rate. */
const RETEST_MS = { min: 2_000, spread: 3_000 };
const MEMORY_MS = 45_000;
/** How long an agent retests a host at which agents take turns. Without a limit, one closed port would attract every agent in time. */
const TURN_MS = 2 * ROUND_MS;
/** An agent that has just joined or started needs some time for its tunnel, and its peers for their routes. */
const TUNNEL_SETUP_MS = 15_000;

interface HostHistory {
  /** When the host became a target, or when its agent was last found stopped. */
  startedAt: number;
  /** When a round last included the host. */
  turnAt: number;
  /** By kind: the ports that have failed lately. */
  readonly ports: Map<string, { failedAt: number; passedAt: number }>;
}

export class LinkTester {
  readonly #deps: LinkTesterDeps;
  #hosts = new Map<string, HostHistory>();
  #shared: Promise<LinkResult[]> | undefined;

  constructor(deps: LinkTesterDeps) {
    this.#deps = deps;
  }

  /** Resolves after the signal has fired. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, random, urgentHosts, onRound } = this.#deps;
    const retestMs = (): number => RETEST_MS.min + RETEST_MS.spread * random.uniform();
    let roundAt = -Infinity;
    await delay(retestMs(), signal, clock).catch(() => {});
    await repeat(signal, clock, async () => {
      const isRound = clock.now() >= roundAt;
      if (isRound) roundAt = clock.now() + ROUND_MS - RETEST_MS.spread * (random.uniform() - 0.5);
      const urgent = urgentHosts?.();
      const targets = this.#targets();
      const inTurn = targets.filter(({ share = 1 }) => isRound && random.uniform() < share);
      for (const { host } of inTurn) this.#hosts.get(host)!.turnAt = clock.now();
      const due = targets.filter((target) => inTurn.includes(target) || this.#needsRetest(target) || urgent?.includes(target.host) === true);
      const results = await abortable(Promise.all(due.map((target) => this.#test(target))), signal).catch((): LinkResult[] => []);
      if (!signal.aborted)
        onRound(
          newRound(random),
          results.filter(({ failures }) => failures.length > 0),
        );
      const hasRetests = urgent !== undefined || targets.some((target) => this.#needsRetest(target));
      return hasRetests ? retestMs() : Math.max(RETEST_MS.min, roundAt - clock.now());
    });
  }

  /** Tests all targets now. Concurrent callers share one test. */
  testAll(): Promise<LinkResult[]> {
    this.#shared ??= Promise.all(this.#targets().map((target) => this.#test(target))).finally(() => (this.#shared = undefined));
    return this.#shared;
  }

  #needsRetest({ host, share = 1 }: LinkTarget): boolean {
    const history = this.#hosts.get(host);
    return history !== undefined && history.ports.size > 0 && (share === 1 || this.#deps.clock.now() - history.turnAt < TURN_MS);
  }

  /** Also forgets other hosts, and old failures. */
  #targets(): readonly LinkTarget[] {
    const [targets, now] = [this.#deps.targets(), this.#deps.clock.now()];
    this.#hosts = new Map(targets.map(({ host }) => [host, this.#hosts.get(host) ?? { startedAt: now, turnAt: -Infinity, ports: new Map() }]));
    for (const { ports } of this.#hosts.values()) for (const [kind, { failedAt }] of ports) if (now - failedAt >= MEMORY_MS) ports.delete(kind);
    return targets;
  }

  async #test(target: LinkTarget): Promise<LinkResult> {
    const { probe, clock } = this.#deps;
    const history = this.#hosts.get(target.host)!;
    const tested = await Promise.all(target.ports.map(async (port) => ({ port, outcome: await probe(target, port) })));
    const now = clock.now();
    if (tested.some(({ port, outcome }) => port.kind === "agent" && outcome === "refused")) history.startedAt = now;
    const failures = tested.flatMap(({ port, outcome }) => recordOutcome(history, port, outcome, now) ?? []);
    return { host: target.host, failures: failures.filter(({ kind }) => kind !== "tunnel" || now - history.startedAt >= TUNNEL_SETUP_MS) };
  }
}

export function newRound(random: Random): number {
  return Math.floor(random.uniform() * 2 ** 32);
}

/** Returns the failure to report, if there is one. */
function recordOutcome({ ports }: HostHistory, { kind, port }: LinkPort, outcome: PortOutcome, now: number): PortFailure | undefined {
  const earlier = ports.get(kind);
  if (outcome === "ok" && earlier !== undefined) earlier.passedAt = now;
  if (!isSymptom(outcome)) return undefined;
  const passedAt = earlier?.passedAt ?? -Infinity;
  ports.set(kind, { failedAt: now, passedAt });
  const isIntermittent = now - passedAt < MEMORY_MS;
  // That is a daemon that keeps restarting.
  if (outcome === "refused" && isIntermittent) return undefined;
  return { kind, port, symptom: outcome, isIntermittent };
}
