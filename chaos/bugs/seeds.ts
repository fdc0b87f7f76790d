/**
 * Bugs that the simulation must find: each is one change to the product's source, and the seeds within which a red run
 * is expected. A simulation that does not find an old bug any more has lost something.
 */
import * as resourceBugs from "./resources.ts";
import { agentBugs } from "./seeds/agents.ts";
import { builtInBugs } from "./seeds/built-in.ts";
import { clientBugs } from "./seeds/clients.ts";
import { cloneBugs } from "./seeds/clones.ts";
import { copyBugs } from "./seeds/copies.ts";
import { diskBugs } from "./seeds/disks.ts";
import { everyHostBugs } from "./seeds/every-host.ts";
import { executorBugs } from "./seeds/executors.ts";
import { canaryBugs } from "./seeds/canaries.ts";
import { hostPathBugs } from "./seeds/host-paths.ts";
import { hostBugs } from "./seeds/hosts.ts";
import { monitoringBugs } from "./seeds/monitoring.ts";
import { releaseBugs } from "./seeds/releases.ts";
import { leadershipBugs } from "./seeds/leadership.ts";
import type { PlantedBug } from "./seeds/planted-bug.ts";
import { registryBugs } from "./seeds/registry.ts";
import { routeBugs } from "./seeds/routes.ts";
import { sessionBugs } from "./seeds/sessions.ts";
import { stableBugs } from "./seeds/stable.ts";
import { taskBugs } from "./seeds/tasks.ts";
import { claimBugs } from "./seeds/claims.ts";

export const plantedBugs: readonly PlantedBug[] = [
  ...leadershipBugs,
  ...registryBugs,
  ...agentBugs,
  ...sessionBugs,
  ...cloneBugs,
  ...taskBugs,
  ...executorBugs,
  ...clientBugs,
  ...builtInBugs,
  ...hostBugs,
  ...claimBugs,
  ...releaseBugs,
  ...everyHostBugs,
  ...routeBugs,
  ...stableBugs,
  ...copyBugs,
  ...diskBugs,
  ...hostPathBugs,
  ...monitoringBugs,
  ...canaryBugs,
  { ...resourceBugs.reservationLost, plan: "volumes", seeds: 5 },
  { ...resourceBugs.operationAppliedTwice, plan: "volumes", seeds: 5, inRotation: true },
  { ...resourceBugs.volumeDestroyedInUse, plan: "volumes", seeds: 5 },
  { ...resourceBugs.volumeResurrected, plan: "volumes", seeds: 10 },
  { ...resourceBugs.oldDataKept, plan: "volumes", seeds: 5 },
  { ...resourceBugs.dataLost, plan: "volumes", seeds: 5 },
  { ...resourceBugs.limitForgotten, plan: "drain", seeds: 3 },
  { ...resourceBugs.drainForgotten, plan: "drain", seeds: 3 },
  { ...resourceBugs.safeDrainKills, plan: "safe-drain", seeds: 3 },
];
