/**
 * Draws a story from a seed, plays it, and reduces one that breaks a promise.
 *
 * Four hosts lose power or their disks, are cut off, drained or declared gone, also for hours. The framework crashes, the leader changes,
 * and etcd is restored up to twice, also to a backup from before the first `apply`. In a quarter of the stories, the host of the writer, of
 * a copy or of both returns to an earlier state, with or without a reboot. That sets back the volumes, but not the agent's journal. A sixth
 * have a second index.
 *
 * A quarter of the stories follow the outline (outlines.ts) of a dangerous situation, with other waits and with random steps in between.
 * The rest are random throughout.
 */
import { seededRandom } from "../../../../../../src/util/base/random.ts";
import { MINUTE, SECOND } from "../copies/copy-cluster.ts";
import { Directory } from "./directory.ts";
import { OUTDATED_VOLUME, OUTLINES, type OutlineStep } from "./outlines.ts";
import { type Setup, User } from "./user.ts";
import { Violation, World } from "./world.ts";

/** `choice` selects a host, a snapshot or an advice. The cluster then runs for `seconds`. */
export type Step = readonly [action: string, choice: number, seconds: number];

export interface Story extends Setup {
  /** etcd is backed up before the service is applied. */
  readonly hasEarlyBackup?: boolean;
  /** A second service has written to a directory of its host before the story begins. */
  readonly hasDirectory?: boolean;
  /** How long the cluster runs after the first `apply`. Default: until the first copy is current. */
  readonly applySeconds?: number;
  readonly steps: readonly Step[];
}

type Log = (step: string, world: World, user: User) => void;

interface Scene {
  readonly world: World;
  readonly user: User;
  restore?: () => void;
  restoreMachines?: Map<unknown, (withMemory: boolean) => void>;
}

const hostOf = (world: World, choice: number) => world.agents[choice % 4]!;
const writerOf = (world: World) => world.agentOn(world.recorded?.host ?? "agent0");
const copyOf = (world: World, choice: number) => {
  const copies = world.recorded?.set?.copies ?? [];
  return world.agentOn(copies[choice % copies.length]?.host ?? "agent1");
};
const pick = <T>(items: readonly T[], choice: number): T | undefined => items[choice % items.length];
const command = (act: (user: User, choice: number) => unknown) => (scene: Scene, choice: number) => scene.user.attempt(() => act(scene.user, choice));
const onDirectory =
  (act: (directory: Directory) => unknown) =>
  ({ world: { directory }, user }: Scene) =>
    directory && user.attempt(() => act(directory));

/** With their weights. Those with the weight 0 have fixed places in a story, or occur only in outlines or short stories. */
const ACTIONS: Record<string, readonly [weight: number, act: (scene: Scene, choice: number) => unknown]> = {
  "back up etcd": [0, (scene) => (scene.restore = backUpEtcd(scene.world))],
  "restore etcd": [0, restoreEtcd],
  "apply again": [0, ({ world, user }) => user.attempt(() => applyAgain(world, user))],
  "apply the removed service": [0, command((user) => user.applyRemoved())],
  "apply it empty": [0, command((user) => user.applyEmpty())],
  rename: [0, command((user) => user.rename())],
  "apply the directory's service": [0, onDirectory((directory) => directory.update())],
  "rename the directory's service": [0, onDirectory((directory) => directory.rename())],
  "roll back the directory's service": [0, onDirectory((directory) => directory.rollBack())],
  "remove the directory's service": [0, onDirectory((directory) => directory.remove())],
  "release the directory": [0, onDirectory((directory) => directory.release())],
  "switch off the directory's host": [0, ({ world }) => world.directory && world.switchOff(world.directory.host)],
  "drain the directory's host": [0, ({ world }) => world.directory && drain(world, world.directory.host, "safe_stop_immovable")],
  "turn to an index": [0, ({ world }, choice) => (world.index = choice % world.indexes.length)],
  "save the machines": [0, (scene) => (scene.restoreMachines = new Map(scene.world.agents.map((agent) => [agent, scene.world.saveMachine(agent)])))],
  "restore the writer's machine": [0, (scene, choice) => restoreMachine(scene, writerOf(scene.world), choice)],
  "restore a copy's machine": [0, (scene, choice) => restoreMachine(scene, copyOf(scene.world, choice), choice)],
  "wait half seconds": [0, ({ world }, count) => Array.from({ length: count }, () => world.pass(SECOND / 2))],
  "cut off from the masters": [0, ({ world }, choice) => world.cutFromMasters(hostOf(world, choice))],
  "lose and declare gone": [0, ({ world }, choice) => (world.loseDisk(hostOf(world, choice)), world.declareGone(hostOf(world, choice)))],
  "lose while the masters are away": [0, ({ world }, choice) => world.loseWithoutMasters(hostOf(world, choice))],
  "take over": [0, ({ world }) => world.takeOver()],
  "switch copies off": [0, command((user) => user.define(0))],
  "switch copies on": [0, command((user) => user.define(1))],
  "roll back": [0, command((user, choice) => user.rollBack(choice))],
  "switch off": [2, ({ world }, choice) => world.switchOff(hostOf(world, choice))],
  "switch off the writer": [5, ({ world }) => world.switchOff(writerOf(world))],
  "switch off a copy": [4, ({ world }, choice) => world.switchOff(copyOf(world, choice))],
  "cut off": [1, ({ world }, choice) => world.cut(hostOf(world, choice))],
  "cut off the writer": [2, ({ world }) => world.cut(writerOf(world))],
  "lose a disk": [1, ({ world }, choice) => world.lost.size < 2 && world.loseDisk(choice < 10 ? writerOf(world) : hostOf(world, choice))],
  "switch on": [
    5,
    ({ world }, choice) =>
      world.switchOn(
        pick(
          world.agents.filter(({ isReachable }) => !isReachable),
          choice,
        ) ?? hostOf(world, 0),
      ),
  ],
  "switch all on": [4, ({ world }) => world.agents.forEach((agent) => world.switchOn(agent))],
  "cycle the power": [
    1,
    ({ world }) => world.agents.filter(({ isReachable }) => isReachable).forEach((agent) => (world.switchOff(agent), world.switchOn(agent))),
  ],
  "lose the writer's disk": [0, ({ world }) => world.lost.size < 2 && world.loseDisk(writerOf(world))],
  "switch all off": [0, ({ world }) => world.agents.filter(({ isReachable }) => isReachable).forEach((agent) => world.switchOff(agent))],
  "end the partitions": [0, ({ world }) => world.agents.filter((agent) => !world.off.has(agent)).forEach((agent) => world.switchOn(agent))],
  "swap the hosts": [3, ({ world }) => swapHosts(world)],
  "drain a copy": [2, ({ world }, choice) => drain(world, copyOf(world, choice))],
  "drain the writer": [1, ({ world }) => drain(world, writerOf(world))],
  "end the drains": [2, ({ world }) => endDrains(world)],
  "declare gone": [2, ({ world }, choice) => world.declareGone(pick([...world.lost], choice))],
  "crash the instance": [2, ({ world }) => world.tasksWith("write").forEach((task) => world.crash(task))],
  "crash the framework": [2, ({ world }, choice) => world.crashAfter(choice % 8)],
  "fail over": [1, ({ world }) => world.failOver()],
  "break handovers": [1, ({ world }, choice) => (world.handoverFails = ([undefined, "before", "after"] as const)[choice % 3])],
  "wait an hour": [3, ({ world }) => [35, 35].forEach((minutes) => world.jump(minutes * MINUTE))],
  "follow an advice": [8, command((user, choice) => user.follow(pick(user.advice, choice)))],
  move: [3, command((user) => user.move())],
  "move to": [2, command((user, choice) => user.move(`agent${choice % 4}`))],
  recover: [2, command((user) => user.recover())],
  accept: [1.5, command((user) => user.acceptWithoutStatement())],
  rewind: [1, command((user, choice) => user.rewind(choice))],
  stage: [0.3, command((user) => user.stage())],
  "switch back": [3, command((user, choice) => user.switchBack(pick(user.versions, choice), choice >= 10))],
  wipe: [0.7, command((user, choice) => user.wipe(choice % 2 === 0))],
  purge: [1, command((user, choice) => user.purge(pick(user.versions, choice)))],
  "purge a copy": [0.5, command((user, choice) => user.purgeCopy(`agent${choice % 4}`))],
  import: [0.3, command((user) => user.importFiles())],
  remove: [0.5, command((user) => user.remove())],
  "restore the service": [1, command((user, choice) => user.restoreRemoved(pick(user.versions, choice)))],
  "back up the volume": [0.5, command((user) => user.backUp())],
  "restore the volume": [1, command((user) => user.restoreBackup())],
};
const WEIGHTED = Object.entries(ACTIONS).flatMap(([name, [weight]]) => Array<string>(Math.round(weight * 10)).fill(name));
const DIRECTORY_ACTIONS = Object.keys(ACTIONS).filter((name) => name.includes("directory"));
/** A story gets one of these series of commands, in this order, at random places. */
const SERIES = [
  ["rename"],
  ["rename", "roll back"],
  ["switch copies off", "roll back"],
  ["switch copies off", "switch copies on", "roll back"],
  ["remove", "apply the removed service"],
  ["remove", "apply it empty", "switch back"],
  ["remove", "purge", "apply again"],
];
const WAITS = [0, 1, 3, 12, 12, 12, 45];

export function storyOf(seed: number): Story {
  const random = seededRandom(seed);
  const below = (limit: number): number => Math.floor(random.uniform() * limit);
  const step = (action: string, seconds: number = WAITS[below(WAITS.length)]!): Step => [action, below(20), seconds];
  const some = (count: number): Step[] =>
    Array.from({ length: count }, () => WEIGHTED[below(WEIGHTED.length)]!).flatMap((action) => {
      if (action.endsWith("off the writer") && below(3) > 0) return [step(action, 1), step("recover")];
      // After this wait, a copy that is away has a stand-in.
      return [action.endsWith(" a copy") && below(2) === 0 ? step(action, 45) : step(action)];
    });
  const restore = (): Step[] => [step("back up etcd", 0), ...some(1 + below(5)), step("restore etcd"), ...some(below(5))];
  const restores = [0, 1, 1, 1, 1, 1, 1, 2][below(8)]!;
  const free = (): Step[] => (restores === 0 ? some(5 + below(9)) : [...some(below(4)), ...Array.from({ length: restores }, restore).flat()]);
  const varied = ([action, seconds]: OutlineStep): Step[] => [below(8) === 0 ? step(action) : step(action, seconds), ...some(Number(below(6) === 0))];
  const steps = below(4) === 0 ? [...OUTLINES[below(OUTLINES.length)]!.flatMap(varied), ...some(below(4))] : free();
  const setup = { recoversAutomatically: below(4) === 0, hasBackups: below(4) === 0 };
  // The copy then has an hour of history that no later copy can have.
  if (below(3) === 0) steps.unshift(step("wait an hour", 0));

  /** Inserts the steps somewhere from that position on, and returns the position after them. */
  const insert = (from: number, ...added: Step[]): number => {
    const position = from + below(steps.length - from + 1);
    steps.splice(position, 0, ...added);
    return position + added.length;
  };
  const positionOf = (name: string): number => steps.findIndex(([action]) => action === name);
  const hasEarlyBackup = below(5) === 0 && positionOf("restore etcd") >= 0;
  if (hasEarlyBackup) {
    steps.splice(positionOf("back up etcd"), 1);
    // No task then shows the earlier data, and with both hosts off no disk does.
    steps.splice(positionOf("restore etcd"), 0, ...[step("switch off the writer"), step("switch off a copy")].slice(0, below(3)));
    insert(insert(positionOf("restore etcd") + 1, step("apply again", 12), step("apply again")), step("follow an advice"));
  }
  if (below(4) === 0) {
    const saved = insert(0, step("save the machines", 12));
    const hosts = pick([["the writer's"], ["the writer's"], ["a copy's"], ["a copy's", "the writer's"]], below(4))!;
    insert(insert(saved, ...hosts.map((whose) => step(`restore ${whose} machine`))), step("follow an advice"), ...some(below(3)));
  }
  const hasSecondIndex = below(6) === 0;
  for (let turns = hasSecondIndex ? 3 : 0; turns > 0; turns--) insert(0, step("turn to an index", 0));
  const insertAll = (actions: readonly string[]): number => actions.reduce((from, action) => insert(from, step(action)), 0);
  if (below(3) === 0) insertAll(SERIES[below(SERIES.length)]!);
  if (below(10) === 0) steps.push(...OUTDATED_VOLUME.map(([action, seconds]) => step(action, seconds)));
  const hasDirectory = below(4) === 0;
  if (hasDirectory) insertAll(Array.from({ length: 5 }, () => DIRECTORY_ACTIONS[below(DIRECTORY_ACTIONS.length)]!));
  return { ...setup, hasEarlyBackup, hasSecondIndex, hasDirectory, hasRetention: below(2) === 0, steps };
}

/** Returns what has gone wrong, if anything. If `shouldFinish` returns false after the story's own steps, the faults are not ended. */
export function play(story: Story, marks?: Map<string, number>, log?: Log, shouldFinish?: (world: World, user: User) => boolean): string | undefined {
  const world = new World(marks, story.hasSecondIndex === true ? 2 : 1, story.hasRetention);
  const user = new User(world, story);
  const scene: Scene = { world, user };
  const run = (name: string, act: () => unknown, seconds: number): void => {
    try {
      act();
      world.pass(seconds * SECOND);
    } finally {
      log?.(name, world, user);
    }
  };
  try {
    if (story.hasDirectory === true) {
      world.directory = new Directory(world);
      world.directory.apply();
      world.pass(2 * SECOND);
    }
    if (story.hasEarlyBackup === true) scene.restore = backUpEtcd(world);
    run("apply", () => user.define(), story.applySeconds ?? 3);
    for (const [action, choice, seconds] of story.steps)
      run(`${action} (${choice}), ${seconds} s`, () => ACTIONS[action]![1](scene, choice), seconds);
    if (shouldFinish?.(world, user) !== false) finish(scene, run);
  } catch (error) {
    if (error instanceof Violation) return error.message;
    return error.message === "there are two writers" || error.message.startsWith("there are two writers\n")
      ? "I67: there are two writers"
      : `error: ${error.stack}`;
  }
  return undefined;
}

/** Removes each step that the fault does not need. */
export function reduce(story: Story, fault: string): Story {
  const isRed = (candidate: Story): boolean => play(candidate)?.split("\n")[0] === fault.split("\n")[0];
  const candidates = [
    ...story.steps.map((_, position) => ({ ...story, steps: story.steps.toSpliced(position, 1) })),
    ...(["recoversAutomatically", "hasBackups", "hasSecondIndex", "hasEarlyBackup", "hasDirectory", "hasRetention"] as const)
      .filter((key) => story[key])
      .map((key) => ({ ...story, [key]: false })),
  ];
  const smaller = candidates.find(isRed);
  return smaller === undefined ? story : reduce(smaller, fault);
}

/** When the faults end, the advice must lead to a ready instance with a current copy, and every volume of its data must be shown. */
function finish({ world, user }: Scene, run: (name: string, act: () => unknown, seconds: number) => void): void {
  const isWell = (): boolean => {
    const view = world.machine.isReconciled ? world.service() : undefined;
    if (view?.copies === undefined || view.counts.ready === 0 || view.counts.ready !== view.desired) return false;
    if (world.service("/store")?.counts.ready === 0) return false;
    // A running instance and its copy can look well while the inventory still waits. That wait must end too.
    return view.copies.every(
      ({ doubt, hostState, copies: [best] }) => doubt === undefined && hostState === "up" && best?.state === "current" && best.isUnreachable !== true,
    );
  };
  const repair = (): void => {
    world.crashAfter(Infinity);
    world.handoverFails = undefined;
    for (const agent of world.agents) world.switchOn(agent);
    endDrains(world);
  };
  const adviseToContinue = (round: number): void => {
    if (world.service() === undefined) return applyAgain(world, user);
    if (!world.wantsCopy) return user.define();
    if (world.service().copies?.some(({ copies: [best] }) => best?.problem?.includes("mesarch service scale"))) return user.define();
    const advice = user.advice.filter((text) => !/data (purge|restore kept)/.test(text));
    const harmless = advice.filter((text) => !text.includes("data wipe"));
    user.follow(pick(harmless.length > 0 && round < 6 * world.indexes.length ? harmless : advice, round));
  };
  run("end all faults", repair, 6);
  for (let round = 0; !isWell(); round++) {
    if (round === 12 * world.indexes.length) throw new Violation("I74", "the advice does not lead to a ready instance with a current copy");
    run("wait", () => {}, round < 2 ? 6 : 40);
    if (round >= 2 && !isWell()) run("follow the advice", () => user.attempt(() => adviseToContinue(round)), 3);
  }
  const { directory } = world;
  for (let round = 0; directory !== undefined && (directory.view?.status !== "running" || directory.view.counts.ready === 0); round++) {
    if (round === 8) throw new Violation("I92", "the advice does not lead to a ready instance with a host path");
    run("follow the advice for the directory", () => user.attempt(() => directory.followAdvice()), round < 2 ? 6 : 40);
  }
  const lineages = world.machine.command(world.now, (state) => Array.from(state.services.get("/web")!.volumes.values(), ({ set }) => set!.lineage));
  const isShown = (id: string) => (state) => state.copies.writers.has(id.slice(0, -2)) || state.volumes.releases.has(id.slice(0, -2));
  const hidden = world.volumes.filter(({ id, set }) => lineages.includes(set.state?.lineage) && !world.machine.command(world.now, isShown(id)));
  if (hidden.length === 0) return;
  if (!world.hasRestoredEarly || hidden.some(({ set }) => set.state!.role !== "copy"))
    throw new Violation("I72", "a volume of the instance's data is neither used nor shown");
  world.mark("exemption from I72: a kept volume that returns during an inventory leaves a copy unrecorded");
}

function backUpEtcd(world: World): () => void {
  const restores = [world.directory?.backUp(), world.backUp()];
  return () => restores.forEach((restore) => restore?.());
}

function restoreEtcd({ world, restore }: Scene): void {
  if (restore === undefined) return;
  world.mark("a restore of etcd");
  restore();
  world.noteRestoreOfEtcd();
}

function applyAgain(world: World, user: User): void {
  if (world.service() !== undefined) return;
  if (user.removal !== undefined) return user.applyRemoved();
  world.mayChangeLineage = true;
  user.define();
}

function restoreMachine({ world, restoreMachines }: Scene, agent, choice: number): void {
  if (restoreMachines === undefined || world.lost.has(agent)) return;
  restoreMachines.get(agent)!(choice % 3 === 0);
  if (choice < 15) world.switchOn(agent);
}

/** The hosts in contact lose power, and the others return. */
function swapHosts(world: World): void {
  const away = world.agents.filter(({ isReachable }) => !isReachable);
  if (away.length === 0) return;
  for (const agent of world.agents) if (agent.isReachable) world.switchOff(agent);
  for (const agent of away) world.switchOn(agent);
}

function drain(world: World, agent, mode = "safe"): void {
  if (agent.isReachable && !agent.isDraining) world.drain(agent, mode);
}

function endDrains(world: World): void {
  for (const agent of world.agents) {
    const row = world.scenario.tables.agents.get(agent.id);
    if (!agent.isReachable || row?.deactivated !== true) continue;
    // The masters refuse the first command for a drain that has finished.
    world.scenario.operator({ $case: "cancelDrain", value: { agentId: agent.id } }, { principal: "" });
    world.operator("setAgentActive", { agentId: agent.id, active: true });
  }
}
