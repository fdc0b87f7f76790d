/** Derives what maintenance and draining mean for an agent from its row and the schedule (section 17). */
import { sameContent } from "../../util/base/same-content.ts";
import type { InverseOfferResponse } from "../../wire/gen/mesarch/v1/maintenance.ts";
import type { AgentRecord, TaskRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import type { Unavailability } from "../../wire/gen/mesos/v1/mesos.ts";
import { fromMilliseconds } from "../model/duration.ts";
import { MOVES_TASKS_LABEL } from "../model/labels.ts";
import { STOPS_LAST_LABEL } from "../model/machines.ts";
import { isTerminal } from "../model/task-state.ts";
import { drainInEffect, isDownInEffect, windowInEffect } from "./held-maintenance.ts";
import type { Tables } from "./tables.ts";
import { mayRun } from "./task-view.ts";

export function isOfferable({ maintenance }: Tables, agent: AgentRecord): boolean {
  return !agent.deactivated && !maintenance.schedule.isDown(agent);
}

/** Whether the agent is draining or drained, or its machine is in the schedule. */
export function isUnderMaintenance({ maintenance }: Tables, agent: AgentRecord): boolean {
  return agent.standing?.$case !== "goneAt" && (agent.drain !== undefined || maintenance.schedule.ofAgent(agent) !== undefined);
}

export function drainStateOf({ drain, standing }: AgentRecord): "draining" | "drained" | undefined {
  if (drain === undefined || standing?.$case === "goneAt") return undefined;
  return drain.drained ? "drained" : "draining";
}

/** Whether what runs on the agent must be killed now, unless `isSpared`. */
export function isEvicting(tables: Tables, agent: AgentRecord): boolean {
  const drain = drainInEffect(tables, agent);
  return (drain !== undefined && (drain.safe ?? drain).killAt === undefined) || isDownInEffect(tables, agent);
}

/** Whether a safe drain waits for the framework instead of evicting it. Only rows decide it, so the framework may be down (17.8). */
export function isSpared(tables: Tables, agent: AgentRecord, frameworkId: string): boolean {
  const safe = agent.drain?.safe;
  if (safe === undefined || isDownInEffect(tables, agent)) return false;
  return movesTasks(tables, frameworkId) || safe.declinedBy.includes(frameworkId);
}

/** An executor outlives its tasks, so one of them cannot be the last to stop. */
export function stopsLast(record: TaskRecord): boolean {
  return record.info?.labels?.labels.some(({ key }) => key === STOPS_LAST_LABEL) === true && record.runId === undefined && record.group === undefined;
}

export function movesTasks({ frameworks }: Tables, frameworkId: string): boolean {
  return frameworks.get(frameworkId)?.info?.labels?.labels.some(({ key }) => key === MOVES_TASKS_LABEL) === true;
}

/** Returns the interval that inverse offers announce: the machine's window, or the deadline of a drain if that is earlier. */
export function unavailabilityOf(tables: Tables, agent: AgentRecord): Unavailability | undefined {
  const window = windowInEffect(tables, agent)?.unavailability;
  const deadlineMs = drainInEffect(tables, agent)?.deadlineMs;
  if (deadlineMs === undefined) return window;
  const start = fromMilliseconds(deadlineMs);
  return window !== undefined && (window.start?.nanoseconds ?? 0n) < start.nanoseconds! ? window : { start };
}

/** A response applies only to the unavailability that it was given for. */
export function responsesOf(tables: Tables, agent: AgentRecord): readonly InverseOfferResponse[] {
  const stored = agent.inverseOfferResponses;
  return stored !== undefined && sameUnavailability(stored.unavailability, unavailabilityOf(tables, agent)) ? stored.responses : [];
}

export function sameUnavailability(a: Unavailability | undefined, b: Unavailability | undefined): boolean {
  return a === b || sameContent([a?.start?.nanoseconds, a?.duration?.nanoseconds], [b?.start?.nanoseconds, b?.duration?.nanoseconds]);
}

/** Returns the frameworks whose tasks or executors use resources of the agent. */
export function frameworksOn(tables: Tables, agentId: string): Set<string> {
  return new Set(Array.from(tables.agentIndex(agentId).holdings, ({ frameworkId }) => frameworkId));
}

/** Counts the tasks that have not ended, from their numbers by state. */
export function runningTasks(states: ReadonlyMap<number, number> | undefined): number {
  let sum = 0;
  for (const [state, tasks] of states ?? []) if (!isTerminal(state)) sum += tasks;
  return sum;
}

export function runningExecutors(tables: Tables, agentId: string): number {
  return [...tables.agentIndex(agentId).executors].filter((launchId) => mayRun(tables.tasks.get(launchId)!)).length;
}

export function runsAnything(tables: Tables, agentId: string): boolean {
  return runningTasks(tables.agentIndex(agentId).states) > 0 || runningExecutors(tables, agentId) > 0;
}
