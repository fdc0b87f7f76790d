/**
 * Finds out what has become of an agent that has volumes. The masters answer the reconciliation of an unknown task with the state of
 * its agent, so this works without a running instance. A task's own TASK_GONE_BY_OPERATOR proves less: a drain that will mark the agent
 * gone sends it early, and can still be cancelled.
 */
import { TaskState, type TaskStatus } from "../../../../sdk/index.ts";
import { isWriter } from "./copies/copy-state.ts";
import { forgetCopiesOn, outlivesAgent } from "./copies/gone-agents.ts";
import { isListedAsEmpty } from "./copies/listings.ts";
import type { Writer } from "./copies/set-records.ts";
import { wakeSetsOn } from "./copies/sets.ts";
import type { Instance } from "../instances/instance-state.ts";
import { forgetInstance } from "../instances/instances.ts";
import { uncountLocations } from "../placement/placement.ts";
import { keys, type VolumeRecord } from "../records.ts";
import type { Service, State } from "../state.ts";
import { recordEvent } from "../history/history.ts";
import { askAboutAgent, probedAgentOf } from "./agent-probes.ts";
import { type Destruction, mayDestroy } from "./destruction.ts";
import { hasData } from "../rules/lifecycle.ts";
import { recordLoss } from "./losses.ts";
import { deleteRemoval } from "./removals.ts";
import { endRetentions } from "./retention.ts";
import { persistenceId } from "./volume-resources.ts";
import { detachVolume, endRelease, retireCopies } from "./volumes.ts";

/** Most instances get their offer before this. */
const FIRST_PROBE_MS = 1_000;
const PROBE_INTERVAL_MS = 10_000;

/** Probes the agent for as long as the instance waits. */
export function awaitAgent(state: State, instance: Instance, agentId: string): void {
  instance.volumeWait ??= {};
  state.volumes.waitingByAgent.add(agentId, instance);
  state.deadlines.setEarlier(`probe:${agentId}`, state.now + FIRST_PROBE_MS);
}

/** The instances that wait for their volumes on this agent. */
export function waitingOn({ volumes: { waitingByAgent } }: State, agentId: string): Instance[] {
  for (const instance of waitingByAgent.get(agentId)) if (instance.phase !== "waiting") waitingByAgent.delete(agentId, instance);
  return [...waitingByAgent.get(agentId)];
}

export function probeWhileWaiting(state: State, agentId: string): void {
  const [instance] = waitingOn(state, agentId);
  if (instance === undefined) return;
  if (state.tracker.whyWaiting(instance.record.taskId)?.code !== "disconnected") probeAgent(state, agentId);
  state.deadlines.set(`probe:${agentId}`, state.now + PROBE_INTERVAL_MS);
}

export function probeAgent(state: State, agentId: string): void {
  if (state.volumes.byAgent.get(agentId).size + state.volumes.releasesByAgent.get(agentId).size + state.copies.byAgent.get(agentId).size === 0)
    return;
  askAboutAgent(state, agentId);
}

export function isProbeAnswer(status: TaskStatus): boolean {
  return probedAgentOf(status) !== undefined;
}

export function receiveProbeAnswer(state: State, status: TaskStatus): void {
  const agentId = probedAgentOf(status)!;
  if (status.state === TaskState.TASK_GONE_BY_OPERATOR) return forgetVolumesOn(state, agentId);
  const agent = status.state === TaskState.TASK_UNREACHABLE ? "unreachable" : status.state === TaskState.TASK_UNKNOWN ? "unknown" : undefined;
  for (const { volumeWait } of waitingOn(state, agentId)) volumeWait!.agent = agent;
  wakeSetsOn(state, agentId);
  endRetentions(state, agentId, agent === undefined);
}

/** An agent that is gone never returns, so there is nothing to destroy. Its indexes get new volumes elsewhere; see losses.ts. */
function forgetVolumesOn(state: State, agentId: string): void {
  for (const instance of waitingOn(state, agentId)) forgetInstance(state, instance);
  for (const writer of forgetCopiesOn(state, agentId)) loseVolume(state, writer);
  for (const volume of [...state.volumes.byAgent.get(agentId)]) if (!outlivesAgent(state, volume)) loseVolume(state, volume);
  for (const { record } of state.volumes.releasesByAgent.get(agentId)) endRelease(state, record.token);
}

/** A gone writer's index waits for as long as one of its copies may have the data. Afterwards its volume counts as lost. */
export function destroyEmptyCopiesOfGoneWriter(state: State, _service: Service, writer: Writer): void {
  if (writer.set.isGone === true && mayDestroy(lossOf(state, writer))) loseVolume(state, writer);
}

function lossOf(state: State, volume: VolumeRecord): Destruction {
  const areAllListedAsEmpty = !isWriter(volume) || volume.set.copies.every((copy) => isListedAsEmpty(state, volume, copy));
  return { reason: "writerGone", areAllListedAsEmpty };
}

/** For a volume on a gone agent. It destroys the copies. */
function loseVolume(state: State, volume: VolumeRecord): void {
  const { serviceId, index, token, host } = volume;
  const service = state.services.get(serviceId);
  const removal = state.volumes.removals.get(serviceId);
  if (hasData(volume)) recordLoss(state, service ?? removal!, { ...volume, set: undefined });
  detachVolume(state, service ?? removal!, index);
  retireCopies(state, { ...volume, serviceId: removal?.record.app.id ?? serviceId }, lossOf(state, volume));
  state.delete(keys.volume(token));
  if (removal?.volumes.size === 0) deleteRemoval(state, removal);
  if (service === undefined) return;
  const message = `the volume ${persistenceId(volume, 0)} was lost, because ${host} was declared gone`;
  if (hasData(volume)) recordEvent(state, service, { kind: "move", message, indexes: [index] });
  uncountLocations(state, service);
  state.dirty.add(service);
}
