/**
 * Counts the kills and launches with which the user's framework followed each failover.
 *
 *     ──── STEADY_MS ────┤ no leader ├── subscribes again ── REACTION_MS ──┤──── later ────┤ next failover
 *                                    └────────────── reaction ─────────────┘
 *
 * A sound framework may also kill and launch, so only two patterns are violations:
 *
 * | in the reaction, it                               | unless it                                                 |
 * | ------------------------------------------------- | --------------------------------------------------------- |
 * | kills most of its tasks                           | also kills outside reactions                              |
 * | keeps its tasks, and adds as many as it first had | also launches outside reactions, or was still starting up |
 *
 * Neither applies if a fault has recently hit one of those tasks or their hosts.
 */
import { counted } from "../../../src/cli/output/render.ts";
import type { Evidence } from "../../checkers/evidence.ts";
import type { Launch } from "../../checkers/registry-log.ts";
import { isEnd } from "../../checkers/states-table.ts";
import { failoverTimes } from "./own-history.ts";

export interface FailoverChurn {
  /** Since the start of the run. */
  readonly atMs: number;
  /** The number of its tasks when the new leader took over. */
  readonly tasks: number;
  readonly killed: number;
  readonly launched: number;
  readonly killedLater: number;
  readonly launchedLater: number;
  readonly violation: string | undefined;
}

/** A time is Infinity if the event has not happened. */
interface Task {
  readonly launch: Launch;
  readonly launchedAt: number;
  readonly killedAt: number;
  readonly endedAt: number;
}

interface Reaction {
  /** The last write of the previous leader. */
  readonly outageAt: number;
  readonly from: number;
  readonly to: number;
  readonly nextFailoverAt: number;
}

const REACTION_MS = 5_000;
/** A failover clears the filters of declined offers, which last 5 s by default. So it speeds up a framework that is still starting. */
export const STEADY_MS = 6_000;
const RECENT_FAULT_MS = 30_000;

const isBetween = (t: number, from: number, to: number): boolean => t >= from && t < to;

export function churnOf(evidence: Evidence, ids: readonly string[], exitAt: number): FailoverChurn[] {
  const tasks = [...evidence.registry.launches.values()].filter(({ framework }) => ids.includes(framework)).map(taskOf);
  const reactions = reactionsOf(evidence, ids).filter(({ from }) => from < exitAt);
  const firstAt = reactions[0]?.from ?? Infinity;
  const aliveAt = (t: number): Task[] => tasks.filter(({ launchedAt, killedAt, endedAt }) => launchedAt < t && Math.min(killedAt, endedAt) >= t);
  const count = (time: "launchedAt" | "killedAt", from: number, to: number): number => tasks.filter((task) => isBetween(task[time], from, to)).length;
  const isOutsideReactions = (t: number): boolean => t !== Infinity && !reactions.some(({ from, to }) => isBetween(t, from, to));

  const killsRoutinely = tasks.some(({ killedAt }) => isOutsideReactions(killedAt));
  const possibleReplacements = tasks.filter((task) => task.endedAt !== Infinity && wasHit(evidence, task, task.launchedAt, task.endedAt)).length;
  const launchesRoutinely = tasks.filter(({ launchedAt }) => launchedAt > firstAt && isOutsideReactions(launchedAt)).length > possibleReplacements;
  const initialCount = aliveAt(firstAt).length;

  function violationIn({ outageAt, from, to }: Reaction): string | undefined {
    const before = aliveAt(from);
    if (before.length === 0 || before.some((task) => wasHit(evidence, task, from - RECENT_FAULT_MS, from))) return undefined;
    const killed = before.filter(({ killedAt }) => killedAt < to).length;
    if (killed > before.length / 2 && !killsRoutinely) return `killed ${killed} of its ${counted(before.length, "task")}`;
    if (launchesRoutinely || count("launchedAt", outageAt - STEADY_MS, from) > 0 || before.some(({ endedAt }) => endedAt < to)) return undefined;
    const added = aliveAt(to).length - before.length;
    return added >= (initialCount || before.length) ? `launched ${counted(added, "task")} beside the ${before.length} that still ran` : undefined;
  }

  return reactions.map((reaction) => ({
    atMs: Math.round(reaction.from - evidence.events[0]!.t),
    tasks: aliveAt(reaction.from).length,
    killed: count("killedAt", reaction.from, reaction.to),
    launched: count("launchedAt", reaction.from, reaction.to),
    killedLater: count("killedAt", reaction.to, reaction.nextFailoverAt),
    launchedLater: count("launchedAt", reaction.to, reaction.nextFailoverAt),
    violation: violationIn(reaction),
  }));
}

export function describeChurn({ atMs, tasks, killed, launched, killedLater, launchedLater }: FailoverChurn): string {
  const later = killedLater + launchedLater === 0 ? "" : `; later it killed ${killedLater} and launched ${launchedLater}`;
  return `Failover at ${Math.round(atMs / 1_000)} s, with ${counted(tasks, "task")}: it killed ${killed} and launched ${launched}${later}.`;
}

function taskOf(launch: Launch): Task {
  const kill = launch.versions.find(({ row }) => row?.killed === true && row.evicted !== true && row.preempted !== true);
  const end = launch.versions.find(({ row }) => row === undefined || isEnd(row.latest));
  return { launch, launchedAt: launch.versions[0]!.commit.t, killedAt: kill?.commit.t ?? Infinity, endedAt: end?.commit.t ?? Infinity };
}

function reactionsOf(evidence: Evidence, ids: readonly string[]): Reaction[] {
  const { frameworks, commits } = evidence.registry;
  const subscriptions = ids.flatMap((id) => frameworks.get(id)!).filter(({ standing }) => standing === "subscribed");
  return failoverTimes(evidence, ids).map((from, index, all) => {
    const nextFailoverAt = all[index + 1] ?? Infinity;
    const subscribedAt = subscriptions.find(({ commit }) => commit.t >= from)?.commit.t ?? from;
    const outageAt = commits.findLast(({ t }) => t < from)!.t;
    return { outageAt, from, to: Math.min(subscribedAt + REACTION_MS, nextFailoverAt), nextFailoverAt };
  });
}

/** Whether a fault hit the task, or its host, agent or links. */
function wasHit(evidence: Evidence, { launch }: Task, from: number, to: number): boolean {
  const host = evidence.hostOf(launch.agent);
  if (evidence.faults.excuses(host, launch.task, launch.executor ?? launch.launch, from, to)) return true;
  return evidence.faults.all.some((fault) => fault.from <= to && fault.to >= from && fault.target.split(/[/~]/).includes(host));
}
