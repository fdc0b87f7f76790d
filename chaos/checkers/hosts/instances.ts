/** The life of each instance of a service: what really happened, and what its framework knew. */
import type { EventOf, HistoryEvent } from "../../history/event.ts";
import type { Evidence } from "../evidence.ts";
import { isEnd } from "../states-table.ts";
import { Periods } from "./periods.ts";

export interface InstanceTimeline {
  readonly task: string;
  readonly host: string;
  /** Undefined if it never started. */
  readonly index: number | undefined;
  readonly event: HistoryEvent | undefined;
  readonly launchedAt: number;
  /** The framework's first decision to stop it. */
  readonly stop: EventOf<"instanceStopping"> | undefined;
  /** The framework's writes of whether it is replaced. */
  readonly marks: readonly EventOf<"instanceReplaced">[];
  /** The task whose place it was launched to take, for a better spread. */
  readonly movesFrom: string | undefined;
  /** When the framework first sent a kill; Infinity if it never did. */
  readonly killedAt: number;
  /** Its process runs. */
  readonly running: Periods;
  /** It is launched and not killed, and the framework knows it as neither ended nor unreachable. */
  readonly live: Periods;
  /** It is in discovery. */
  readonly listed: Periods;
  /** When the framework first learned that it is unreachable; Infinity if it never did. */
  readonly unreachableAt: number;
}

/** Includes launches that never started a process. */
export function instancesOf(evidence: Evidence, service: string): InstanceTimeline[] {
  const discovery = evidence.of("serviceDiscovery").filter(({ value }) => value.service === service);
  const launches = [...evidence.registry.launches.values()].filter(({ task }) => task.startsWith(`${service.slice(1)}.`));
  return launches.map(({ task, agent }) => {
    const process = evidence.of("serviceProcess").find(({ value }) => value.task === task);
    const updates = evidence.updates(task);
    const launchedAt = evidence.attempts(task)[0]?.invokedAt ?? 0;
    const killedAt = evidence.kills(task)[0]?.invokedAt ?? Infinity;
    const lost = Periods.where(updates, (update) => isUnreachable(update) || isEnd(update.value.state));
    return {
      task,
      host: evidence.hostOf(agent),
      index: process?.value.index,
      event: process,
      launchedAt,
      stop: evidence.of("instanceStopping").find(({ value }) => value.task === task),
      marks: evidence.of("instanceReplaced").filter(({ value }) => value.task === task),
      movesFrom: evidence.of("instanceMoving").find(({ value }) => value.task === task)?.value.from,
      killedAt,
      running: Periods.between(process?.t ?? Infinity, process?.value.endedAt ?? Infinity),
      live: Periods.between(launchedAt, killedAt).without(lost),
      listed: Periods.where(discovery, ({ value }) => value.tasks.includes(task)),
      unreachableAt: updates.find(isUnreachable)?.t ?? Infinity,
    };
  });
}

function isUnreachable({ value }: EventOf<"update">): boolean {
  return value.state === "TASK_UNREACHABLE";
}
