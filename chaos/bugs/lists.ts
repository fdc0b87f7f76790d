/** Every planted bug, in the lists that `npm run bugs -- --list NAME` selects. */
import type { KnownBug, RealRunBug, StoryBug, TestBug } from "./known-bug.ts";
import { clusterBugs } from "./real/cluster.ts";
import { frameworkBugs } from "./real/frameworks.ts";
import { userFrameworkBugs } from "./real/user-framework.ts";
import { plantedBugs } from "./seeds.ts";
import type { PlantedBug } from "./seeds/planted-bug.ts";
import { storyBugs } from "./stories.ts";
import { clockBugs } from "./tests/clocks.ts";
import { historyBugs } from "./tests/history.ts";
import { homeBugs } from "./tests/homes.ts";
import { idBugs } from "./tests/ids.ts";
import { loadingBugs } from "./tests/loading.ts";
import { machineBugs } from "./tests/machines.ts";
import { restBugs } from "./tests/rest.ts";
import { rollbackBugs } from "./tests/rollbacks.ts";
import { roomBugs } from "./tests/room.ts";
import { secretBugs } from "./tests/secrets.ts";
import { taskOutputBugs } from "./tests/task-output.ts";
import { teamBugs } from "./tests/teams.ts";
import { traceBugs } from "./tests/traces.ts";

const bySeeds = (bug: PlantedBug): KnownBug => ({ ...bug, foundBy: { ...bug, kind: "seeds" } });
const byStories = ({ depth, ...bug }: StoryBug): KnownBug => ({ ...bug, foundBy: { kind: "stories", depth } });
const byRealRun = ({ run, ...bug }: RealRunBug): KnownBug => ({ ...bug, foundBy: { kind: "realRun", run } });
const byTest = ({ testFile, title, breaks = [], ...bug }: TestBug): KnownBug => ({ ...bug, breaks, foundBy: { kind: "test", testFile, title } });

export const LISTS: Readonly<Record<string, readonly KnownBug[]>> = {
  seeds: plantedBugs.map(bySeeds),
  stories: storyBugs.map(byStories),
  room: [...roomBugs, ...homeBugs].map(byTest),
  history: historyBugs.map(byTest),
  clocks: clockBugs.map(byTest),
  machines: [machineBugs, taskOutputBugs, idBugs, secretBugs, traceBugs, rollbackBugs, teamBugs, restBugs, loadingBugs].flat().map(byTest),
  real: [...clusterBugs, ...frameworkBugs, ...userFrameworkBugs].map(byRealRun),
};
