/** Rows as operators are told of them: field by field, so that what is stored can change and secrets stay where they are. */
import { versionOf } from "../registry/tables/agents.ts";
import type { AgentDetails, FrameworkDetails, LeadershipDetails, TaskDetails, TaskTimes } from "../../wire/gen/mesarch/v1/operator.ts";
import type { AgentRecord, FrameworkRecord, LeaderRecord, TaskRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { TaskState } from "../../wire/gen/mesos/v1/mesos.ts";
import { withPriority } from "../model/offers/priority.ts";

export function taskDetails(row: TaskRecord): TaskDetails {
  const { launchId, frameworkId, agentId, agentTerm, generation, state, latestState, seq, uuid, status } = row;
  const { kill, traceparent, settled, settledTold, role, launchedAt, runId } = row;
  const task = { launchId, frameworkId, info: withPriority(row), agentId, agentTerm, generation, state, latestState, seq, uuid, status };
  return { ...task, kill, traceparent, settled, settledTold, role, launchedAt, runId, times: taskTimes(row) };
}

function taskTimes({ call, status, past, runningSince }: TaskRecord): TaskTimes {
  const called = call && { calledMs: call.receivedUs / 1_000, decidedMs: (call.receivedUs + call.waitedUs) / 1_000, epoch: call.epoch };
  const states = [...(past?.states ?? []), ...(status?.state === undefined ? [] : [{ state: status.state, timestamp: status.timestamp ?? 0 }])];
  const running = states.findIndex(({ state }) => state === TaskState.TASK_RUNNING);
  const since = runningSince ?? states[running]?.timestamp;
  return {
    epoch: undefined,
    ...called,
    ...(since !== undefined && { runningMs: since * 1_000 }),
    states: states.map(({ state, timestamp }, i) => ({ state, atMs: (i === running ? since! : timestamp) * 1_000 })),
  };
}

/** With its nonces anybody could speak as that agent (8.13). */
export function agentDetails(row: AgentRecord): AgentDetails {
  const { info, incarnation, address, term, standing, unreachableTimeMs, deactivated, generation, bootId, shortcomings, limits, principal } = row;
  const told = incarnation && { starts: incarnation.starts, nonce: "" };
  const kept = { term, standing, unreachableTimeMs, deactivated, generation, bootId, shortcomings, limits, principal };
  return { info, incarnation: told, address, registrationNonce: "", version: versionOf(row), ...kept };
}

export function frameworkDetails({ info, principal, suppressedRoles, standing, lostByMaster, isAbandoned }: FrameworkRecord): FrameworkDetails {
  return { info, principal, suppressedRoles, standing, lostByMaster, ...(isAbandoned && { isAbandoned }) };
}

export function leadershipDetails(row: LeaderRecord): LeadershipDetails {
  const { epoch, master, cause, previousMaster, previousEpoch, electedAtMs, phases, tasksCarried, agentsKnown } = row;
  const { traceparent, number, clusterClock, drill, uncertainMs, stalls } = row;
  const gaps = { drill, uncertainMs, stalls };
  return { epoch, master, cause, previousMaster, previousEpoch, electedAtMs, phases, tasksCarried, agentsKnown, traceparent, number, clusterClock, ...gaps };
}
