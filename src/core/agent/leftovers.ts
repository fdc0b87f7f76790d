/** Reports the tasks that an earlier agent has left on this host, keeps their ports from new tasks, and ends them on request (8.20). */
import type { EndLeftovers, LeftoverTasks } from "../../wire/gen/mesarch/v1/agents.ts";
import type { TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import type { LeftoverRun, RunOrigin } from "../interfaces/leftovers.ts";
import { limits } from "../model/bounds/limits.ts";
import { allocatedPortsOf } from "../model/network/private-ports.ts";
import { coalesce, pairsOf, rangesMeet } from "../model/resources/ranges.ts";
import type { AgentState, Leader } from "./state.ts";
import type { Step } from "./step.ts";

/** For a run that this agent is about to start. */
export function originOf({ identity: { clusterId, agentId }, runs }: Readonly<AgentState>, runId: string): RunOrigin {
  const tasks = [...(runs.get(runId)?.tasks.values() ?? [])].flatMap(({ accepted }) => accepted.task ?? []);
  const taskId = tasks.find((task) => task.taskId !== undefined)?.taskId?.value ?? "";
  return { clusterId, agentId, taskId, ports: portsOf(tasks).slice(0, 2 * limits.leftoverPortRanges) };
}

export function leftoversChanged(state: AgentState, step: Step, runs: readonly LeftoverRun[]): void {
  const hadSome = state.leader !== undefined && leftoversOf(state, state.leader.clusterId).length > 0;
  state.leftovers = runs;
  if (hadSome) send(state, step, state.leader!);
}

/** Precedes each report, so that the leader never offers their ports. It follows each pong, so that the leader can answer it. */
export function reportLeftovers(state: AgentState, step: Step, leader: Leader): void {
  if (leftoversOf(state, leader.clusterId).length > 0) send(state, step, leader);
}

export function endLeftovers(state: AgentState, step: Step, { agentIds }: EndLeftovers, leader: Leader): void {
  const runs = leftoversOf(state, leader.clusterId).filter(({ agentId }) => agentIds.includes(agentId));
  if (runs.length > 0) step.output({ kind: "endLeftovers", runIds: runs.map(({ runId }) => runId) });
}

/** A master of an earlier release still offers these ports. */
export function hasLeftoverPort(state: AgentState, task: TaskInfo): boolean {
  const taken = leftoversOf(state, state.identity.clusterId).flatMap(({ ports }) => ports);
  return taken.length > 0 && rangesMeet(coalesce(taken), coalesce(portsOf([task])));
}

/** The host may also have agents of other clusters. A run of this agent itself is a stray (8.4). */
function leftoversOf({ leftovers, identity }: AgentState, clusterId: string): LeftoverRun[] {
  const isOwn = ({ agentId }: LeftoverRun): boolean => agentId !== "" && agentId === identity.agentId;
  return leftovers.filter((run) => !isOwn(run) && (run.isOfOwnPath || (run.clusterId !== "" && run.clusterId === clusterId)));
}

function send(state: AgentState, step: Step, { link, session, clusterId }: Leader): void {
  const byAgent = Map.groupBy(leftoversOf(state, clusterId), ({ agentId }) => agentId);
  const groups = [...byAgent].slice(0, limits.leftoverAgents).map(([agentId, runs]): LeftoverTasks => {
    const examples = runs.slice(0, limits.leftoverExamples);
    return {
      agentId,
      count: runs.length,
      taskIds: examples.map(({ taskId, runId }) => taskId || runId),
      monitorPids: examples.map(({ monitorPid }) => monitorPid),
      ports: pairsOf(coalesce(runs.flatMap(({ ports }) => ports))).slice(0, 2 * limits.leftoverPortRanges),
    };
  });
  step.say(link, session, { $case: "leftovers", value: { groups } });
}

function portsOf(tasks: readonly TaskInfo[]): number[] {
  return allocatedPortsOf(tasks).flatMap(({ begin, end }) => [begin, end]);
}
