/**
 * Plans about the loss of hosts. Their faults come in episodes, and the cluster is otherwise healthy, so deadlines can be checked.
 *
 * They have three masters, and one to six agents in up to three zones. There is one episode at a time.
 *
 * - Services: Two services may get early replacements for instances on a silent host. Four services are *exclusive*, each for a different
 *   reason, and must not get them. One service is updated during the faults. Cron runs too.
 * - Episodes: A host or a zone loses power, alone or with the leader and the active frameworks. Its links are cut, work in one direction,
 *   or flap. Its agents stop or hang. The leader alone is cut off from some or all agents. In some episodes the leader, etcd or the
 *   services framework also fails for a moment.
 * - Checks: I49 to I56 compare the reports, discovery, launches and kills with the record of which hosts the masters could really reach.
 *   Deadlines start again 7 s after a fault of the leader, etcd or the framework. The rate and the fairness of replacements are not
 *   checked.
 * - Takeovers: Each instance of a framework names the host of an agent, but has its own links. So it is sometimes lost with that host, and
 *   sometimes outlives it. I87 checks both.
 * - Healing: The instances of a service must move back until they are spread evenly. The service is then restarted, scaled up, partly
 *   killed and scaled down, and must be spread evenly each time without a move.
 * - Notifications: Half of these plans also have the two channels of ../monitoring. There, a host that is down for 26 s must have an open
 *   problem.
 */
import { hostDiskFaultNames } from "../../history/disk-faults.ts";
import type { UserCommand } from "../built-in/plan.ts";
import { Chance } from "../world/chance.ts";
import { drawSecondDiskFaults, drawsDiskFaults } from "../disks/plan.ts";
import { type Fault, type FaultName, healAt, LEADER, type Plan } from "../plan.ts";

interface Episode {
  readonly chance: Chance;
  readonly at: number;
  readonly forMs: number;
  /** The indexes of the affected agents: one, or all of a zone. */
  readonly agents: readonly number[];
}

/** The services are deployed by then. */
const FIRST_EPISODE_MS = 15_000;
/** Too short for a verdict, for a replacement, for a replacement to become ready, and for the default ping timeout; then longer. */
const DURATIONS_MS = [1_000, 7_000, 13_000, 32_000, 32_000, 95_000];
/** A disk counts as hung only after about this long. */
const DISK_VERDICT_MS = 15_000;
const FLAPPING_MS = 70_000;
const CONTROL_FAULTS: readonly FaultName[] = ["stepDown", "killMaster", "freezeMaster", "storeWithoutQuorum", "slowHost", "killInstance"];
const SHAPES = [
  { agents: 1, zones: 1 },
  { agents: 3, zones: 1 },
  { agents: 3, zones: 3 },
  { agents: 4, zones: 2 },
  { agents: 6, zones: 2 },
  { agents: 6, zones: 3 },
];

const EPISODES: Readonly<Record<string, (episode: Episode) => Fault[]>> = {
  powerLoss: (episode) => withControlFault(episode, onAgents("loseAgentHost", episode)),
  powerLossWithLeader: (episode) => {
    const { at, forMs } = episode;
    const frameworks = [0, 1].map((target): Fault => ({ at, name: "loseInstanceHost", target, forMs }));
    return [...onAgents("loseAgentHost", episode), { at, name: "loseMasterHost", target: LEADER, forMs }, ...frameworks];
  },
  partition: (episode) => withControlFault(episode, onAgents("cutAgentFromAll", episode)),
  oneWayLink: (episode) => onAgents("cutAgentOneWay", episode),
  flappingLink: (episode) => {
    const { chance, at: start } = episode;
    const downMs = chance.pick([800, 4_000, 13_000]);
    const faults: Fault[] = [];
    for (let at = start; at < start + FLAPPING_MS; at += downMs + chance.integer(300, 4_000)) {
      faults.push(...onAgents("cutAgentFromAll", { ...episode, at, forMs: downMs }));
    }
    return faults;
  },
  agentOutage: (episode) => withControlFault(episode, onAgents(episode.chance.pick(["killAgent", "freezeAgent"] as const), episode)),
  leaderCutFromSome: (episode) => onAgents("cutAgentFromLeader", episode),
  leaderCutFromAll: ({ at, forMs }) => [{ at, name: "cutMasterFromAgents", target: LEADER, forMs }],
};

const DISK_EPISODES: readonly ((episode: Episode) => Fault[])[] = [
  ...hostDiskFaultNames.map(
    (name) => (episode: Episode) => withControlFault(episode, onAgents(name, { ...episode, forMs: episode.forMs + DISK_VERDICT_MS })),
  ),
  ({ at, forMs }) => [{ at, name: "stallDisks", target: 0, forMs: forMs + DISK_VERDICT_MS }],
];

export function withHostEpisodes({ broken: _broken, ...drawn }: Plan): Plan {
  const chance = new Chance(drawn.seed, "hosts");
  const plan = { ...drawn, ...chance.pick(SHAPES), masters: 3, heartbeatMs: 250, frameworks: [], actions: [], orders: [] };
  const faults = [...drawEpisodes(plan, chance), ...drawSecondDiskFaults(plan)];
  const commands = Array.from({ length: 4 }, (): UserCommand => ({ at: chance.integer(FIRST_EPISODE_MS, healAt(plan)), name: "update", target: 0 }));
  return { ...plan, hostChecks: true, faults, builtIn: { volumeRetentionMs: 0, commands } };
}

/** Neighbouring agents share a zone, so a framework that fills the hosts in order does not spread over zones by accident. */
export function zoneOf({ agents, zones }: Plan, agent: number): string | undefined {
  return zones === undefined ? undefined : `z${Math.floor((agent * zones) / agents) + 1}`;
}

function drawEpisodes(plan: Plan, chance: Chance): Fault[] {
  const all = Array.from({ length: plan.agents }, (_, index) => index);
  const faults: Fault[] = [];
  let at = FIRST_EPISODE_MS;
  while (at < healAt(plan)) {
    const agent = chance.pick(all);
    const agents = chance.happens(0.4) ? all.filter((other) => zoneOf(plan, other) === zoneOf(plan, agent)) : [agent];
    const forMs = Math.round(chance.pick(DURATIONS_MS) * chance.between(0.85, 1.15));
    const episodes = drawsDiskFaults(plan) && chance.happens(0.7) ? DISK_EPISODES : Object.values(EPISODES);
    faults.push(...chance.pick(episodes)({ chance, at, forMs, agents }));
    at = Math.max(...faults.map((fault) => fault.at + fault.forMs)) + chance.integer(3_000, 15_000);
  }
  return faults.filter((fault) => fault.at < healAt(plan));
}

function onAgents(name: FaultName, { at, forMs, agents }: Episode): Fault[] {
  return agents.map((target) => ({ at, name, target, forMs }));
}

/** Sometimes the leader, etcd or the active instance of services also fails for a moment. */
function withControlFault({ chance, at, forMs }: Episode, faults: Fault[]): Fault[] {
  if (!chance.happens(0.4)) return faults;
  const name = chance.pick(CONTROL_FAULTS);
  return [...faults, { at: at + chance.integer(0, forMs), name, target: name === "killInstance" ? 0 : LEADER, forMs: chance.integer(500, 4_000) }];
}
