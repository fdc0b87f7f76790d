/**
 * Plans in which agents are cloned (8.6, 8.22). In each episode the leader has the evidence to refuse the clone, so nothing else fails.
 *
 * A clone starts during a failover, during its original's restart, or while the original is off. With other faults, the leader could not
 * always tell a clone from a moved disk, and would admit it. A clone's stored refusal and `host reclaim` are not simulated.
 */
import { type Fault, healAt, LEADER, type Plan, QUIET_MS } from "../plan.ts";
import { Chance } from "../world/chance.ts";

export type CloneFaultName = "cloneAgent" | "cloneMachine" | "cloneAgentLater" | "moveAgent";

/** The names of cloned hosts begin with it. */
export const CLONE_PREFIX = "clone";
/** `cloneAgentLater` starts its clone this long after it has copied the disk. That is enough for a disk check and a ping. */
export const IMAGE_AGE_MS = 10_000;
const PING_TIMEOUT_MS = 20_000;
const EPISODE_MS = 45_000;
/** Longer than a leader waits for the recorded process. */
const OUTAGE_MS = 18_000;

/** The times are relative to the episode's start. */
type Episode = (chance: Chance, target: number) => Fault[];

const EPISODES: Readonly<Record<string, Episode>> = {
  duringFailover: (chance, target) => [failover(chance, 1_000), { at: chance.integer(990, 1_050), name: "cloneAgent", target, forMs: 20_000 }],
  identicalDuringFailover: (chance, target) => [
    failover(chance, 1_000),
    { at: chance.integer(990, 1_010), name: "cloneMachine", target, forMs: 20_000 },
  ],
  duringRestart: (chance, target) => [
    { at: 0, name: "killAgent", target, forMs: chance.integer(500, 5_000) },
    { at: 100, name: "cloneAgent", target, forMs: 20_000 },
  ],
  refusedByEarlierLeader: (chance, target) => [
    { at: 0, name: "cloneAgent", target, forMs: 30_000 },
    { at: 3_000, name: "powerOffAgent", target, forMs: 25_000 },
    failover(chance, 3_500),
  ],
  copiedWhileRunning: (_, target) => whileOriginalIsOff(target),
  copiedBeforeRestart: (_, target) => [...whileOriginalIsOff(target), { at: 1_000, name: "killAgent", target, forMs: 500 }],
  movedDisk: (_, target) => [{ at: 0, name: "moveAgent", target, forMs: 2_000 }],
};

export function withClones({ broken: _broken, told: _told, ...drawn }: Plan): Plan {
  const plan = {
    ...drawn,
    // An identical machine is refused only if its original has a stream to the next leader, which needs standbys.
    masters: 3,
    heartbeatMs: 1_000,
    probesService: false,
    agentPingTimeoutMs: PING_TIMEOUT_MS,
    frameworks: drawn.frameworks.slice(0, 1),
    // `killUnheard` partitions an agent and resets its streams. An original could then not answer the probe for its clone.
    actions: drawn.actions.filter(({ framework, name }) => framework === 0 && name !== "killUnheard"),
    orders: drawn.orders.filter(({ name }) => name === "convert"),
  };
  const chance = new Chance(plan.seed, "clones");
  const episodes = Object.values(EPISODES);
  const faults: Fault[] = [];
  // Three consecutive seeds have every episode.
  for (let start = QUIET_MS, index = 3 * plan.seed; start + EPISODE_MS <= healAt(plan); start += EPISODE_MS, index++) {
    const episode = episodes[index % episodes.length]!(chance, chance.integer(0, plan.agents - 1));
    faults.push(...episode.map((fault) => ({ ...fault, at: start + fault.at })));
  }
  return { ...plan, faults: faults.sort((a, b) => a.at - b.at) };
}

export function hasClones({ faults }: Plan): boolean {
  return faults.some(({ name }) => name.startsWith("clone") || name === "moveAgent");
}

function failover(chance: Chance, at: number): Fault {
  return { at, name: chance.pick(["killMaster", "stepDown", "loseMasterHost"] as const), target: LEADER, forMs: 25_000 };
}

function whileOriginalIsOff(target: number): Fault[] {
  return [
    { at: 0, name: "cloneAgentLater", target, forMs: IMAGE_AGE_MS + OUTAGE_MS },
    { at: IMAGE_AGE_MS - 100, name: "powerOffAgent", target, forMs: OUTAGE_MS },
  ];
}
