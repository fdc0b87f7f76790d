/**
 * Collects the failed tests of links. Every master does that, so the result outlasts a failover, and is known without a leader (29.2).
 *
 *   an agent's report -------+                                            +--> this master's table
 *   this master's own tests -+--> is the tested host running? --- yes ----+
 *   another master's tests --+    this master connects to its ports       +--> heartbeats --> the tables of the others
 *
 * A master at one end of a cut link cannot answer that question, so it learns of the link from the third one.
 */
import { LinkTester, newRound } from "../../api/link-tester.ts";
import type { ProbePort } from "../../core/interfaces/link-prober.ts";
import { MAX_PATHS } from "../../core/model/network/cluster-network.ts";
import { hostOf, isLoopback } from "../../core/model/network/host-port.ts";
import { isMinor, isSymptom, MAX_TARGETS, type PortKind, type PortOutcome, ROUND_MS } from "../../core/model/network/links.ts";
import type { Tables } from "../../core/registry/tables.ts";
import type { Clock } from "../../util/async/clock.ts";
import type { Random } from "../../util/base/random.ts";
import type {
  FailedLinks,
  LinkObservation,
  LinkObservations,
  LinkPlan,
  LinkReport,
  LinkResult,
  LinkTarget,
} from "../../wire/gen/mesarch/v1/links.ts";
import type { AgentRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { cutOffHosts, type Link, LinkTable } from "./link-table.ts";
import { LinkTargets, type Listener, TESTERS_OF_A_MASTER } from "./link-targets.ts";

export interface LinkProbes {
  readonly probe: ProbePort;
  /** Has the agent test its links now. Resolves with no results if it does not answer. */
  readonly askAgent: (agent: AgentRecord) => Promise<LinkResult[]>;
}

/** The facts about agents that only a leader has. */
export interface LeaderFacts {
  readonly suspects: () => IteratorObject<string>;
  readonly isSilent: (agentId: string) => boolean;
  /** Infinite for an agent without a session. */
  readonly unheardMs: (agentId: string) => number;
  readonly setCutOff: (agentIds: readonly string[]) => void;
}

export interface LinkWatchDeps extends LinkProbes {
  readonly host: string;
  readonly tables: () => Tables;
  readonly listeners: () => Listener[];
  /** The hosts of the members of etcd that this master cannot use. Its own calls test the others. */
  readonly failingMembers: () => string[];
  /** The hosts of the masters whose heartbeats have stopped. */
  readonly unheardMasters: () => string[];
  readonly leader: () => LeaderFacts | undefined;
  readonly clock: Clock;
  readonly random: Random;
}

type Daemons = Pick<LinkObservation, "running" | "stopped">;

/** Each master makes at most 50 plans a second. */
const REFRESH_MS_PER_AGENT = 20;
const MAX_CHECKED_HOSTS = 32;
const MAX_UNSENT = 64;
/** A heartbeat must stay small enough for a link that loses large packets. */
const OBSERVATIONS_PER_HEARTBEAT = 2;
const MAX_LISTED = 72;
/** Shorter than a test that gets no answer, so the agent responded after that test began. */
const RECENT_PONG_MS = 1_500;
/** A master that has run this long knows the failed links. */
const LEARNING_MS = 45_000;

export class LinkWatch {
  readonly #deps: LinkWatchDeps;
  readonly #table = new LinkTable();
  readonly #targets: LinkTargets;
  /** The checks in progress, by host. */
  readonly #checks = new Map<string, Promise<Daemons>>();
  readonly #asked = new Set<string>();
  readonly #unsent = new Map<string, LinkObservation>();
  readonly #startedAt: number;

  constructor(deps: LinkWatchDeps) {
    this.#deps = deps;
    this.#targets = new LinkTargets(deps.tables);
    this.#startedAt = deps.clock.now();
  }

  /** Resolves after the signal has fired. */
  run(signal: AbortSignal): Promise<void> {
    const onRound = (round: number, failed: LinkResult[]): void => this.#endRound(round, failed);
    const urgentHosts = (): string[] => [...this.#deps.failingMembers(), ...this.#deps.unheardMasters()];
    return new LinkTester({ ...this.#deps, targets: () => this.#ownTargets(), urgentHosts, onRound }).run(signal);
  }

  /** Returns undefined unless the agent belongs to this principal. */
  onReport({ agentId, round, results }: LinkReport, principal: string): LinkPlan | undefined {
    const { agents, agentsIn } = this.#deps.tables();
    const agent = agents.get(agentId);
    if (agent === undefined || agent.standing?.$case === "goneAt" || (agent.principal ?? "") !== principal) return undefined;
    const from = hostOf(agent.address);
    const observations = this.#observations(from, round, results);
    const taken = observations.filter((each) => this.#verify(each));
    const refreshMs = Math.max(ROUND_MS / 2, agentsIn * REFRESH_MS_PER_AGENT);
    const targets = this.#targets.ofAgent(agentId, agent, (to) => this.#table.isAmongFirst(from, to, TESTERS_OF_A_MASTER));
    return { targets, refreshMs, isFull: observations.length > 0 && taken.length === 0 };
  }

  onHeartbeat(links: LinkObservations | undefined): void {
    for (const observation of links?.observations.slice(0, OBSERVATIONS_PER_HEARTBEAT) ?? []) {
      if (observation.running.length === 0) this.#verify(observation);
      else this.#table.add(observation, this.#deps.clock.now());
    }
  }

  /** Returns the part of this master's next heartbeat. */
  takeUnsent(): LinkObservations | undefined {
    if (this.#unsent.size === 0) return undefined;
    const next = [...this.#unsent.entries().take(OBSERVATIONS_PER_HEARTBEAT)];
    for (const [key] of next) this.#unsent.delete(key);
    return { observations: next.map(([, observation]) => observation) };
  }

  /** Undefined while there are none. */
  failedLinks(): FailedLinks | undefined {
    const [targets, leader] = [this.#targets, this.#deps.leader()];
    const isLost = (host: string): boolean => leader?.isSilent(targets.agentIdAt(host) ?? "") === true;
    const { listed, recent } = this.#table.read(this.#deps.clock.now());
    if (listed.length + recent.length === 0) return undefined;
    const shown = (links: readonly Link[]): FailedLinks["links"] =>
      links
        .filter(({ from, to, failures }) => failures.some(({ isIntermittent }) => isIntermittent) || !(isLost(from) || isLost(to)))
        .sort((a, b) => Number(isMinor(a)) - Number(isMinor(b)))
        .slice(0, MAX_LISTED)
        .map((link) => ({ ...link, fromName: targets.nameOf(link.from), toName: targets.nameOf(link.to) }));
    const unlisted = Math.max(0, listed.length - MAX_LISTED);
    return { links: shown(listed), recent: shown(recent), unlisted, hosts: targets.hostCount, cutOff: this.#cutOff(listed) };
  }

  #failed(): Link[] {
    return this.#table.read(this.#deps.clock.now()).listed;
  }

  #cutOff(links: readonly Link[]): FailedLinks["cutOff"] {
    if (this.#table.isFull) return [];
    const { masterHosts, hostCount } = this.#targets;
    const hosts = cutOffHosts(links, Math.min(hostCount, this.#deps.tables().agents.subnets.size));
    // The host of the only master usually has the only ingress, which then reaches no instance elsewhere.
    return hosts
      .filter((host) => masterHosts.some((other) => other !== host))
      .map((host) => ({ host, agentId: this.#targets.agentIdAt(host) ?? "" }));
  }

  /** The agent on a master's host tests the ports of the other agents and masters. */
  #ownTargets(): LinkTarget[] {
    const { host: own, listeners, failingMembers, unheardMasters, clock } = this.#deps;
    if (isLoopback(own)) return [];
    const targets = this.#targets;
    targets.update(listeners(), new Set(this.#failed().flatMap(({ from, to }) => [from, to])), clock.now());
    const hasAgent = targets.agentIdAt(own) !== undefined;
    const agents = [...this.#absentHosts(), ...(hasAgent ? [] : targets.peersAfter("", own))];
    const members = failingMembers();
    const hosts = [...new Set([...targets.masterHosts, ...members, ...agents])].filter((host) => host !== own);
    return hosts.slice(0, MAX_TARGETS).map((host) => {
      const kinds: PortKind[] = ["http", "etcdPeer"];
      if (!hasAgent || targets.hostCount > TESTERS_OF_A_MASTER || unheardMasters().includes(host)) kinds.push("master");
      if (members.includes(host)) kinds.push("etcd");
      if (agents.includes(host)) kinds.push("agent");
      return targets.at(host, kinds);
    });
  }

  /** Returns some hosts that are not lost, but whose agents do not answer this leader. */
  #absentHosts(): string[] {
    const [leader, { agents }] = [this.#deps.leader(), this.#deps.tables()];
    if (leader === undefined) return [];
    const failing = this.#failed().flatMap(({ from, to }) => [from, to].flatMap((host) => this.#targets.agentIdAt(host) ?? []));
    const ids = new Set([...failing.filter((id) => agents.unreachable.has(id)), ...leader.suspects().take(MAX_CHECKED_HOSTS)]);
    return [...ids].flatMap((id) => (leader.isSilent(id) || !agents.has(id) ? [] : hostOf(agents.get(id)!.address))).slice(0, MAX_PATHS);
  }

  #endRound(round: number, failed: readonly LinkResult[]): void {
    const { host, leader, clock } = this.#deps;
    if (isLoopback(host)) return;
    for (const observation of this.#observations(host, round, failed)) {
      this.#send(observation);
      this.#verify(observation);
    }
    for (const absent of this.#absentHosts()) void this.#ask(absent);
    if (clock.now() - this.#startedAt < LEARNING_MS) return;
    leader()?.setCutOff(this.#cutOff(this.#failed()).map(({ agentId }) => agentId));
  }

  /** An agent that reaches no master cannot report that by itself. */
  async #ask(host: string): Promise<void> {
    const { tables, askAgent, random } = this.#deps;
    const agent = tables().agents.get(this.#targets.agentIdAt(host) ?? "");
    if (agent === undefined || this.#asked.has(host)) return;
    this.#asked.add(host);
    const results = await askAgent(agent);
    this.#asked.delete(host);
    for (const observation of this.#observations(host, newRound(random), results)) this.#verify(observation);
  }

  /** Keeps only the hosts and ports that this master knows, so a report can make it neither show nor dial anything else. */
  #observations(from: string, round: number, results: readonly LinkResult[]): LinkObservation[] {
    return results.slice(0, MAX_TARGETS).flatMap(({ host: to, failures: reported }) => {
      const failures = this.#targets.at(to).ports.flatMap(({ kind, port }) => {
        const { symptom = "", isIntermittent = false } =
          reported.slice(0, MAX_TARGETS).find((each) => each.kind === kind && each.port === port) ?? {};
        return isSymptom(symptom) ? { kind, port, symptom, isIntermittent } : [];
      });
      return to === from || failures.length === 0 ? [] : { from, to, round, failures, running: [], stopped: [] };
    });
  }

  /** Records the observation if its host turns out to be running. Returns false if there is no room for it. */
  #verify(observation: LinkObservation): boolean {
    const { to } = observation;
    if (!this.#table.hasRoomFor(observation) || (!this.#checks.has(to) && this.#checks.size >= MAX_CHECKED_HOSTS)) return false;
    const check = this.#checks.getOrInsertComputed(to, () => this.#checkDaemons(to).finally(() => this.#checks.delete(to)));
    void check.then((daemons) => this.#record({ ...observation, ...daemons }));
    return true;
  }

  async #checkDaemons(host: string): Promise<Daemons> {
    const { probe, leader } = this.#deps;
    const target = this.#targets.at(host);
    const ports = target.ports.filter(({ kind }) => kind !== "tunnel");
    const outcomes = new Map(await Promise.all(ports.map(async (port) => [port.kind, await probe(target, port)] as const)));
    if ((leader()?.unheardMs(this.#targets.agentIdAt(host) ?? "") ?? Infinity) < RECENT_PONG_MS) outcomes.set("agent", "ok");
    const kindsWith = (...wanted: PortOutcome[]): string[] => [...outcomes].flatMap(([kind, outcome]) => (wanted.includes(outcome) ? kind : []));
    return { running: kindsWith("ok", "large"), stopped: kindsWith("refused") };
  }

  #record(observation: LinkObservation): void {
    const { running } = observation;
    const failures = observation.failures.filter(({ kind, symptom }) => {
      if (kind === "tunnel") return running.includes("agent");
      // The kernel of a running host answers also for a daemon that has stopped, but with a refusal.
      return symptom === "refused" ? running.includes(kind) : running.length > 0;
    });
    if (failures.length === 0) return;
    this.#table.add({ ...observation, failures }, this.#deps.clock.now());
    this.#send({ ...observation, failures });
  }

  #send(observation: LinkObservation): void {
    const { from, to, running, failures } = observation;
    const key = [from, to, running.length > 0, ...failures.map(({ kind }) => kind)].join();
    if (this.#unsent.size < MAX_UNSENT || this.#unsent.has(key)) this.#unsent.set(key, observation);
  }
}
