/** Describes the container of a task or an executor, for API calls that address it by container id (Mesos 13.4). */
import { runAddress } from "../../core/agent/networks.ts";
import { unallocatedPorts } from "../../core/agent/ports.ts";
import { type AgentState, type AgentTask, hasProcess, latestUpdate, type Run } from "../../core/agent/state.ts";
import type { RunState } from "../../core/interfaces/containers.ts";
import { TaskState } from "../../wire/gen/mesos/v1/mesos.ts";
import type { TaskContainer } from "./nested-containers.ts";
import { mesosVariables } from "../runs/executor-environment.ts";
import { commandBehind, noGpuVariables, runSpecOf } from "../runs/run-spec.ts";

/** Returns undefined if the run is not in the agent's state. */
export function taskContainerOf({ runs, identity, settings }: Readonly<AgentState>, runId: string, sandbox: string): TaskContainer | undefined {
  const run = runs.get(runId);
  const [task] = run?.tasks.values() ?? [];
  if (run === undefined || task === undefined) return undefined;
  if (!hasProcess(run)) return { sandbox, environment: {}, isRunning: !task.ended, end: endWithoutProcess(task), members: membersOf(run) };
  if (commandBehind(task.accepted) === undefined) return undefined;
  const address = { MESOS_CONTAINER_IP: runAddress(run.networks, settings.ip) };
  const variables = { ...mesosVariables(task.accepted, settings, identity.agentId), ...address, ...noGpuVariables(task.accepted, settings) };
  return {
    ...runSpecOf(task.accepted, sandbox, identity.agentId, undefined, variables),
    // An executor can subscribe before the agent has seen its program start.
    isRunning: run.phase === "running" || (run.phase === "starting" && run.connection !== undefined),
    takenPorts: task.takenPorts,
    holdsPort: (port) => unallocatedPorts(run, [port]).length === 0,
  };
}

/** The final state of a default executor, or undefined while it runs. As in Mesos, it exits with 0 even if its tasks failed. */
export function endWithoutProcess(executor: AgentTask): RunState | undefined {
  if (!executor.ended) return undefined;
  const { state, timestamp = 0 } = latestUpdate(executor)?.status ?? {};
  return state === TaskState.TASK_FINISHED ? { kind: "exited", status: 0, killed: false, endedAtMs: timestamp * 1000 } : { kind: "lost" };
}

function membersOf({ members }: Run): string[] {
  return [...members.values()].filter(({ ended }) => !ended).map(({ run }) => run.id);
}
