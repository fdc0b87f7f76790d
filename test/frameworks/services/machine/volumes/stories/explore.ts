/**
 * Plays every short story, shortest first. A story is finished and extended only if it ends in a new state.
 *
 *     a start (starts.ts) --> step --> step --> a known state (states.ts): stop
 *                                          \--> a new state: end all faults, check the outcome, and queue each possible step
 *
 * A cluster cannot be copied, so each story is played from its beginning.
 */
import { setImmediate } from "node:timers/promises";
import type { Directory } from "./directory.ts";
import { OPERATIONS, startsOf } from "./starts.ts";
import { stateOf } from "./states.ts";
import { play, type Step, type Story } from "./story.ts";
import type { User } from "./user.ts";
import type { World } from "./world.ts";

/** Longer than the interval of a copy's rounds, and than that of the framework's probes. */
const STEP_SECONDS = 12;
/** Two hosts remain, for a writer and its copy. */
const MAX_LOST_HOSTS = 2;
/** The choice with which a switch back is forced. */
const FORCED = 10;
/** The choice of the version before the current one. */
const PREVIOUS = 1;

export interface Outcome {
  readonly story: Story;
  /** The number of steps after its start. */
  readonly steps: number;
  /** Undefined if a promise was broken before the last step had ended. */
  readonly state: string | undefined;
  readonly isNew: boolean;
  readonly fault: string | undefined;
}

export async function* explore(operations: readonly string[], depth: number, marks?: Map<string, number>): AsyncGenerator<Outcome> {
  const seen = new Set<string>();
  const queue = operations.flatMap((name) => startsOf(OPERATIONS[name]!)).map((story) => ({ story, steps: 0 }));
  for (const { story, steps } of queue) {
    let state: string | undefined;
    let next: Step[] | undefined;
    const shouldFinish = (world: World, user: User): boolean => {
      state = stateOf(world);
      if (!seen.has(state)) next = possibleSteps(world, user);
      seen.add(state);
      return next !== undefined;
    };
    const fault = play(story, marks, undefined, shouldFinish);
    if (fault === undefined && steps < depth)
      for (const step of next ?? []) queue.push({ story: { ...story, steps: [...story.steps, step] }, steps: steps + 1 });
    yield { story, steps, state, isNew: next !== undefined, fault };
    // The SDK's pending promises keep the story's cluster in memory until they have settled.
    await setImmediate();
  }
}

/** A story with a host path has only the faults and commands that concern that service. */
function possibleSteps(world: World, user: User): Step[] {
  const { agents, lost, off, directory } = world;
  const faults = agents.flatMap((agent, host): Candidate[] => {
    const hasData = directory === undefined ? world.volumes.some((volume) => volume.agent === agent) : directory.host === agent;
    if (!hasData) return [];
    return [
      [agent.isReachable, "cut off from the masters", host],
      [!off.has(agent), "switch off", host],
      [lost.size < MAX_LOST_HOSTS, "lose and declare gone", host],
      [lost.size === 0 && agent.isReachable, "lose while the masters are away", host],
    ];
  });
  const candidates: Candidate[] = [
    ...faults,
    [agents.some((agent) => !agent.isReachable && !lost.has(agent)), "switch all on"],
    [lost.values().some((agent) => !world.isGone(agent)), "declare gone"],
    [true, "take over"],
    [world.scenario.state.epoch.generation === 1, "restore etcd"],
    ...(directory === undefined ? volumeCommands(world, user) : directoryCommands(directory)),
  ];
  return candidates.flatMap(([isPossible, action, choice = 0]): Step[] => (isPossible ? [[action, choice, STEP_SECONDS]] : []));
}

function volumeCommands(world: World, user: User): Candidate[] {
  const hasService = world.service() !== undefined;
  const hostState = world.service()?.copies?.[0]?.hostState;
  return [
    [hasService, "remove"],
    [world.recorded !== undefined, "wipe"],
    [hasService, world.wantsCopy ? "switch copies off" : "switch copies on"],
    [hostState !== undefined, hostState === "up" ? "move" : "recover"],
    [user.versions.length > 0, hasService ? "switch back" : "restore the service", FORCED],
    [user.removal !== undefined && (world.service()?.status ?? "removing") === "removing", "apply the removed service"],
    [user.removal !== undefined && !hasService, "apply it empty"],
    [user.versions.length > 0, "purge"],
    [hasService && world.machine.queries.versions("/web").length > 1, "roll back", PREVIOUS],
  ];
}

function directoryCommands({ view, host, isRenamed }: Directory): Candidate[] {
  return [
    [true, "apply the directory's service"],
    [!isRenamed, "rename the directory's service"],
    [view !== undefined, "roll back the directory's service"],
    [view !== undefined, "remove the directory's service"],
    [view !== undefined, "release the directory"],
    [host!.isReachable && !host!.isDraining, "drain the directory's host"],
  ];
}

type Candidate = readonly [isPossible: boolean, action: string, choice?: number];
