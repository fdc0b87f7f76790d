/**
 * Bugs that the simulation must find: each is one change to the product's source, and the seeds within which a red run
 * is expected. A simulation that does not find an old bug any more has lost something.
 */
import * as resourceBugs from "../planted-resource-bugs.ts";
import { agentBugs } from "./bugs/agents.ts";
import { builtInBugs } from "./bugs/built-in.ts";
import { clientBugs } from "./bugs/clients.ts";
import { cloneBugs } from "./bugs/clones.ts";
import { copyBugs } from "./bugs/copies.ts";
import { diskBugs } from "./bugs/disks.ts";
import { everyHostBugs } from "./bugs/every-host.ts";
import { executorBugs } from "./bugs/executors.ts";
import { hostBugs } from "./bugs/hosts.ts";
import { monitoringBugs } from "./bugs/monitoring.ts";
import { releaseBugs } from "./bugs/releases.ts";
import { leadershipBugs } from "./bugs/leadership.ts";
import type { PlantedBug } from "./bugs/planted-bug.ts";
import { registryBugs } from "./bugs/registry.ts";
import { routeBugs } from "./bugs/routes.ts";
import { sessionBugs } from "./bugs/sessions.ts";
import { stableBugs } from "./bugs/stable.ts";
import { taskBugs } from "./bugs/tasks.ts";
import { claimBugs } from "./bugs/claims.ts";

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
  ...monitoringBugs,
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
