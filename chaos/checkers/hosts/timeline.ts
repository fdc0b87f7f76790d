/** The true and the reported state of each host over time. */
import { diskFaultNames, isDiskFault, secondDiskFaultNames } from "../../history/disk-faults.ts";
import type { EventOf, HistoryEvent } from "../../history/event.ts";
import type { HostState } from "../../history/host-events.ts";
import type { Evidence } from "../evidence.ts";
import type { Tally } from "../verdict.ts";
import type { InstanceTimeline } from "./instances.ts";
import { type Period, Periods } from "./periods.ts";

/** The deadline for noticing that a host is down, or is back. */
export const DETECTION_MS = 3_000;
/** Deadlines start this much later after the loss of the leader or of the active framework. */
export const FAILOVER_MS = 7_000;
const HANDOVER_MS = 1_000;
/** A replacement needs 5 s of silence, and the report may have been under way for a moment. */
const MIN_SILENCE_MS = 4_500;

/** These faults move no deadline. */
const AGENT_FAULTS = new Set([
  "loseAgentHost",
  "killAgent",
  "freezeAgent",
  "cutAgentFromAll",
  "cutAgentOneWay",
  "cutAgentFromLeader",
  "cutMasterFromAgents",
  ...diskFaultNames,
  ...secondDiskFaultNames,
]);
/** A standby takes over, however long these faults last. */
const FAILOVER_FAULTS = new Set(["loseMasterHost", "loseInstanceHost", "killMaster", "killInstance", "stepDown"]);

interface Report {
  readonly t: number;
  readonly agent: string;
  readonly state: HostState;
  readonly isDiskFailed?: boolean | undefined;
}

export class HostTimeline {
  readonly hosts: readonly string[];
  readonly masters: readonly string[];
  readonly episodes: Periods;
  /** Within the episodes: the masters, etcd and the services framework are working, so deadlines apply. */
  readonly stable: Periods;
  readonly #evidence: Evidence;
  readonly #reachability: ReadonlyMap<string, readonly EventOf<"hostReachability">[]>;
  readonly #reports: ReadonlyMap<string, readonly Report[]>;

  constructor(evidence: Evidence) {
    this.#evidence = evidence;
    this.#reachability = Map.groupBy(evidence.of("hostReachability"), ({ value }) => value.host);
    this.#reports = Map.groupBy(reportsOf(evidence), ({ agent }) => evidence.hostOf(agent));
    this.hosts = [...this.#reachability.keys()];
    this.masters = [...new Set(evidence.of("hostReachability").flatMap(({ value }) => value.reachedBy))];
    this.episodes = Periods.where(evidence.of("hostEpisodes"), ({ value }) => value.on);
    const outages = evidence.faults.all
      .filter(({ name }) => !AGENT_FAULTS.has(name))
      .map(({ name, from, to }): Period => [from, (FAILOVER_FAULTS.has(name) ? from : to) + FAILOVER_MS]);
    const handovers = evidence.of("leads").map(({ t }): Period => [t - HANDOVER_MS, t + HANDOVER_MS]);
    this.stable = this.episodes.without(new Periods([...outages, ...handovers]));
  }

  /** No master can reach the host. */
  down(host: string): Periods {
    return this.#where(host, ({ reachedBy }) => reachedBy.length === 0);
  }

  reachedBy(master: string, host: string): Periods {
    return this.#where(host, ({ reachedBy }) => reachedBy.includes(master));
  }

  canSend(host: string): Periods {
    return this.#where(host, ({ canSend }) => canSend);
  }

  agentRunning(host: string): Periods {
    return this.#where(host, ({ isAgentRunning }) => isAgentRunning);
  }

  leading(master: string): Periods {
    return Periods.where(this.#evidence.of("leads"), ({ value }) => value.master === master);
  }

  diskFailed(host: string): Periods {
    const faults = this.#evidence.faults.all.filter((fault) => isDiskFault(fault) && fault.target === `agent/${host}`);
    return new Periods(faults.map(({ from, to }) => [from, to]));
  }

  /** The host's agent runs, and the leader can reach it. */
  answering(host: string): Periods {
    const reached = this.masters.map((master) => this.leading(master).and(this.reachedBy(master, host)));
    return Periods.any(reached).and(this.agentRunning(host));
  }

  /** The host answers, and the disk of its work directory works. */
  healthy(host: string): Periods {
    return this.answering(host).without(this.diskFailed(host));
  }

  /** The services framework knows that the host answers, but cannot write to its work directory. */
  diskReported(host: string): Periods {
    return Periods.where(this.#reports.get(host) ?? [], ({ isDiskFailed }) => isDiskFailed === true);
  }

  /** The registry has the host's agent as neither unreachable nor gone. */
  registered(host: string): Periods {
    const agents = [...this.#evidence.registry.agents].filter(([agent]) => this.#evidence.hostOf(agent) === host);
    const states = agents.map(([, versions]) => versions.map(({ commit, standing }) => ({ t: commit.t, isRegistered: standing === "in" })));
    return Periods.any(states.map((versions) => Periods.where(versions, ({ isRegistered }) => isRegistered)));
  }

  /** The services framework knows the host as silent or overdue. */
  suspected(host: string): Periods {
    return Periods.where(this.#reports.get(host) ?? [], ({ state }) => state === "silent" || state === "overdue");
  }

  /** The instance has a mark as replaced that was set after enough silence. Silence counts from the verdict, which a new term learns later. */
  replaced({ host, marks }: InstanceTimeline): Periods {
    const verdicts = this.#evidence.of("hostSilent").filter(({ value }) => this.#evidence.hostOf(value.agent) === host);
    const silences = this.suspected(host).all.map(([from, to], index, all): Period => {
      const verdict = verdicts.findLast(({ t }) => t <= from && t > (all[index - 1]?.[1] ?? 0));
      return [verdict?.t ?? from, to];
    });
    const justified = marks.filter(
      ({ t, value }) => value.isReplaced === false || silences.some(([from, to]) => from + MIN_SILENCE_MS <= t && t <= to),
    );
    return Periods.where(justified, ({ value }) => value.isReplaced !== false);
  }

  /** The condition has held for this long in a stable cluster. */
  due(condition: Periods, ms: number): Periods {
    return condition.and(this.stable).after(ms);
  }

  #where(host: string, holds: (value: EventOf<"hostReachability">["value"]) => boolean): Periods {
    return Periods.where(this.#reachability.get(host) ?? [], ({ value }) => holds(value));
  }
}

interface Rule {
  readonly during: Periods;
  readonly must?: Periods;
  readonly mustNot?: Periods;
}

/** Each period of `during` counts as one test. */
export function checkRule(tally: Tally, { during, must = during, mustNot = new Periods([]) }: Rule, problem: string, event?: HistoryEvent): void {
  tally.tested(during.all.length);
  for (const [from, to] of during.without(must.without(mustNot)).all) {
    tally.violated(`${problem}, from ${Math.round(from)} to ${Math.round(to)} ms`, event);
  }
}

/** An unconfirmed agent keeps its state. One that a subscription's complete list does not name is responding. */
function* reportsOf(evidence: Evidence): Generator<Report> {
  const known = new Set<string>();
  const named = new Set<string>();
  for (const { op, value, t } of evidence.events) {
    if (op === "subscribed" && value.framework === "services") named.clear();
    if (op !== "hostReport" || value.framework !== "services") continue;
    for (const [agent, state] of Object.entries(value.states)) {
      known.add(agent);
      named.add(agent);
      if (state !== "unconfirmed") yield { t, agent, state, isDiskFailed: value.failedDisks?.includes(agent) };
    }
    if (value.complete) for (const agent of known.difference(named)) yield { t, agent, state: "responding" };
  }
}
