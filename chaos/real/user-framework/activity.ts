/** Reads from a history what the user's framework did with its tasks, and which interruptions it had to react to. */
import type { Evidence } from "../../checkers/evidence.ts";
import type { Launch } from "../../checkers/registry-log.ts";
import { isEnd } from "../../checkers/states-table.ts";
import { failoverTimes } from "./own-history.ts";

export const KILL_USER_FRAMEWORK = "kill-user-framework";

/** A change of leader, or a kill and restart of the framework. It has to subscribe again after either. */
export type InterruptionKind = "failover" | "restart";

export interface Interruption {
  readonly kind: InterruptionKind;
  /** The last write of the previous leader, or the kill of the framework. */
  readonly outageAt: number;
  /** The first write of the new leader, or the kill of the framework. */
  readonly from: number;
  /** Equals `from` if it has not subscribed again. */
  readonly subscribedAt: number;
}

/** A time is Infinity if the event has not happened. */
export interface Task {
  readonly launch: Launch;
  readonly launchedAt: number;
  readonly killedAt: number;
  readonly endedAt: number;
}

/** Both lists are in the order of time. */
export interface Activity {
  readonly evidence: Evidence;
  readonly tasks: readonly Task[];
  readonly interruptions: readonly Interruption[];
  /** The end of the observation. */
  readonly until: number;
}

export function activityOf(evidence: Evidence, ids: readonly string[], until: number): Activity {
  const { launches, frameworks, commits } = evidence.registry;
  const tasks = [...launches.values()].filter(({ framework }) => ids.includes(framework)).map(taskOf);
  const subscriptions = ids
    .flatMap((id) => frameworks.get(id)!)
    .flatMap(({ standing, commit }) => (standing === "subscribed" ? [commit.t] : []))
    .toSorted((a, b) => a - b);
  const failovers = failoverTimes(evidence, ids).map((from) => ({
    kind: "failover" as const,
    outageAt: commits.findLast(({ t }) => t < from)!.t,
    from,
  }));
  const restarts = evidence.faults.all
    .filter(({ name }) => name.startsWith(KILL_USER_FRAMEWORK))
    .map(({ from }) => ({ kind: "restart" as const, outageAt: from, from }));
  const interruptions = [...failovers, ...restarts]
    .filter(({ from }) => from < until)
    .toSorted((a, b) => a.from - b.from)
    .map((each) => ({ ...each, subscribedAt: subscriptions.find((t) => t >= each.from) ?? each.from }));
  return { evidence, tasks, interruptions, until };
}

function taskOf(launch: Launch): Task {
  const kill = launch.versions.find(({ row }) => row?.killed === true && row.evicted !== true && row.preempted !== true);
  const end = launch.versions.find(({ row }) => row === undefined || isEnd(row.latest));
  return { launch, launchedAt: launch.versions[0]!.commit.t, killedAt: kill?.commit.t ?? Infinity, endedAt: end?.commit.t ?? Infinity };
}

/** Whether a fault hit the task, or its host, agent or links. */
export function wasHit(evidence: Evidence, { launch }: Task, from: number, to: number): boolean {
  const host = evidence.hostOf(launch.agent);
  if (evidence.faults.excuses(host, launch.task, launch.executor ?? launch.launch, from, to)) return true;
  return evidence.faults.all.some((fault) => fault.from <= to && fault.to >= from && fault.target.split(/[/~]/).includes(host));
}
