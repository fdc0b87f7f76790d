/**
 * Plans in which a new leader has many agents that wait for their sessions, while tasks end, are killed, and agents are cloned (5.3).
 *
 * Twelve agents wait after each failover, and their sessions open one at a time. Any seed fails if an agent that has knocked waits behind
 * idle ones (actors/knock-watch.ts).
 */
import { type Action, type Fault, healAt, LEADER, type Plan, QUIET_MS } from "./plan.ts";
import { Chance } from "./world/chance.ts";

const AGENTS = 12;
const EPISODE_MS = 20_000;
const OUTAGE_MS = 10_000;
const FAILOVERS = ["killMaster", "killMaster", "freezeMaster", "loseMasterHost", "stepDown"] as const;

export function withCrowd({ broken: _broken, told: _told, ...drawn }: Plan): Plan {
  const chance = new Chance(drawn.seed, "crowd");
  const faults: Fault[] = [];
  const actions: Action[] = [];
  // Each agent is cloned twice before the next one is.
  let cloned = 0;
  for (let at = QUIET_MS; at + EPISODE_MS <= healAt(drawn); at += EPISODE_MS) {
    faults.push({ at, name: chance.pick(FAILOVERS), target: LEADER, forMs: OUTAGE_MS });
    if (chance.happens(0.5)) faults.push({ at: at + 1, name: "cloneMachine", target: Math.floor(cloned++ / 2), forMs: OUTAGE_MS });
    const kills = chance.integer(0, 5);
    for (let count = 0; count < kills; count += 1) actions.push({ at: at + chance.integer(-20, 500), framework: 0, name: "kill" });
  }
  return {
    ...drawn,
    masters: 3,
    agents: AGENTS,
    smallBatches: true,
    hostChecks: true,
    frameworks: [{ ...drawn.frameworks[0]!, services: 2 * AGENTS, failoverTimeoutS: 3_600 }],
    faults,
    actions,
    orders: drawn.orders.filter(({ name }) => name === "convert"),
  };
}

export function isCrowd({ agents }: Plan): boolean {
  return agents === AGENTS;
}
