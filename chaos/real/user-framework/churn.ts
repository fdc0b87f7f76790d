/**
 * Judges the kills and launches with which the user's framework followed each interruption: a failover, or its own restart.
 *
 *     ──── STEADY_MS ────┤ outage ├── subscribes again ── REACTION_MS ──┤──── later ────┤ next interruption
 *                                 └────────────── reaction ─────────────┘
 *
 * A sound framework may also kill and launch, so a single reaction is a violation only in two cases:
 *
 * | in the reaction, it                               | unless it                                                             |
 * | ------------------------------------------------- | --------------------------------------------------------------------- |
 * | kills most of its tasks                           | also kills outside reactions                                          |
 * | keeps its tasks, and adds as many as it first had | also launches outside reactions, or was still starting or scaling up  |
 *
 * Neither applies if a fault has recently hit one of those tasks or their hosts. Any other growth or kill of long-running tasks is a
 * violation if trials.ts confirms that the interruptions cause it.
 */
import { counted } from "../../../src/cli/output/render.ts";
import { type Activity, type Interruption, type InterruptionKind, type Task, wasHit } from "./activity.ts";
import { type LongRunning, longRunningOf } from "./long-running.ts";
import { judgeTrials } from "./trials.ts";

export interface Reaction {
  readonly kind: InterruptionKind;
  /** Since the start of the run. */
  readonly atMs: number;
  /** The number of its tasks at the interruption. */
  readonly tasks: number;
  readonly killed: number;
  readonly launched: number;
  readonly killedLater: number;
  readonly launchedLater: number;
  readonly violation: string | undefined;
}

export interface Churn {
  readonly reactions: readonly Reaction[];
  /** Sentences for the summary. */
  readonly lines: readonly string[];
  readonly violations: readonly string[];
  readonly notJudged: readonly string[];
}

const REACTION_MS = 5_000;
/** A failover clears the filters of declined offers, which last 5 s by default. So it speeds up a framework that is still starting. */
const STEADY_MS = 6_000;
const RECENT_FAULT_MS = 30_000;
const CHANGES = [
  ["growth", "added"],
  ["kill", "killed"],
] as const;

const isBetween = (t: number, from: number, to: number): boolean => t >= from && t < to;
const seconds = (ms: number): string => `${Math.round(ms / 1_000)} s`;

export function churnOf(activity: Activity): Churn {
  const longRunning = longRunningOf(activity);
  const reactions = reactionsOf(activity, longRunning);
  const lines = reactions.map(describeReaction);
  const violations = reactions.flatMap(({ kind, atMs, violation }) =>
    violation === undefined ? [] : [`after the ${kind} at ${seconds(atMs)} it ${violation}`],
  );
  const notJudged: string[] = [];
  for (const kind of ["failover", "restart"] as const) {
    for (const [change, verb] of CHANGES) {
      const result = judgeTrials(activity, longRunning, kind, change);
      if (result.state === "unchanged") continue;
      if (result.state === "refuted") lines.push(`It ${verb} long-running tasks, but not after a ${kind} that followed a rest.`);
      else if (result.state !== "confirmed") notJudged.push(`whether it ${verb} long-running tasks because of the ${kind}s`);
      else {
        const times = result.trials.map(({ from }) => seconds(from - activity.evidence.events[0]!.t)).join(" and ");
        const [before, after] = [activity.interruptions[0]!.from, Infinity].map(longRunning.countBefore);
        const total = change === "growth" ? `, so that ${before} became ${after}` : "";
        violations.push(`it ${verb} long-running tasks after the ${kind}s at ${times}, but none in the rest before each${total}`);
      }
    }
  }
  return { reactions, lines, violations, notJudged };
}

function reactionsOf(activity: Activity, longRunning: LongRunning): Reaction[] {
  const { evidence, tasks, interruptions } = activity;
  const windows = interruptions.map((interruption, index) => {
    const nextAt = interruptions[index + 1]?.from ?? Infinity;
    return { ...interruption, to: Math.min(interruption.subscribedAt + REACTION_MS, nextAt), nextAt };
  });
  const firstAt = windows[0]?.from ?? Infinity;
  const aliveAt = (t: number): Task[] => tasks.filter(({ launchedAt, killedAt, endedAt }) => launchedAt < t && Math.min(killedAt, endedAt) >= t);
  const count = (time: "launchedAt" | "killedAt", from: number, to: number): number => tasks.filter((task) => isBetween(task[time], from, to)).length;
  const isOutsideReactions = (t: number): boolean => t !== Infinity && !windows.some(({ from, to }) => isBetween(t, from, to));

  const killsRoutinely = tasks.some(({ killedAt }) => isOutsideReactions(killedAt));
  const possibleReplacements = tasks.filter((task) => task.endedAt !== Infinity && wasHit(evidence, task, task.launchedAt, task.endedAt)).length;
  const launchesRoutinely = tasks.filter(({ launchedAt }) => launchedAt > firstAt && isOutsideReactions(launchedAt)).length > possibleReplacements;
  const initialCount = aliveAt(firstAt).length;
  // Frequent faults can cover every step of a scale-up with a reaction.
  const grewInSteps = windows.filter(({ from, to }) => longRunning.changes.growth.some((t) => isBetween(t, from, to))).length > 1;
  const hasScaledUp = (kind: InterruptionKind): boolean =>
    grewInSteps && ["refuted", "ongoing"].includes(judgeTrials(activity, longRunning, kind, "growth").state);

  function violationIn({ kind, outageAt, from }: Interruption, to: number): string | undefined {
    const before = aliveAt(from);
    if (before.length === 0 || before.some((task) => wasHit(evidence, task, from - RECENT_FAULT_MS, from))) return undefined;
    const killed = before.filter(({ killedAt }) => killedAt < to).length;
    if (killed > before.length / 2 && !killsRoutinely) return `killed ${killed} of its ${counted(before.length, "task")}`;
    if (launchesRoutinely || count("launchedAt", outageAt - STEADY_MS, from) > 0 || before.some(({ endedAt }) => endedAt < to)) return undefined;
    const added = aliveAt(to).length - before.length;
    if (added < (initialCount || before.length) || hasScaledUp(kind)) return undefined;
    return `launched ${counted(added, "task")} beside the ${before.length} that still ran`;
  }

  return windows.map((window) => ({
    kind: window.kind,
    atMs: Math.round(window.from - evidence.events[0]!.t),
    tasks: aliveAt(window.from).length,
    killed: count("killedAt", window.from, window.to),
    launched: count("launchedAt", window.from, window.to),
    killedLater: count("killedAt", window.to, window.nextAt),
    launchedLater: count("launchedAt", window.to, window.nextAt),
    violation: violationIn(window, window.to),
  }));
}

function describeReaction({ kind, atMs, tasks, killed, launched, killedLater, launchedLater }: Reaction): string {
  const later = killedLater + launchedLater === 0 ? "" : `; later it killed ${killedLater} and launched ${launchedLater}`;
  const name = kind === "failover" ? "Failover" : "Restart";
  return `${name} at ${seconds(atMs)}, with ${counted(tasks, "task")}: it killed ${killed} and launched ${launched}${later}.`;
}
