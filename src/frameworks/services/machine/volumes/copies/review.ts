/** Brings the copies of one service one step closer to its definition. docs/internals/lifecycles.md has the diagrams. */
import type { SchedulerEvent } from "../../../../../sdk/index.ts";
import type { Service, State } from "../../state.ts";
import { reviewEmptyVolume } from "../inventory/empty-volumes.ts";
import { loseVolume, probeAgent } from "../volume-agents.ts";
import { reviewCopyTask } from "./copy-launches.ts";
import { isWriter } from "./copy-state.ts";
import { recoverIfLost } from "./leases.ts";
import { isListedAsEmpty, requestListings } from "./listings.ts";
import { applyInventory } from "../inventory/apply.ts";
import { reviewRollback } from "./rollbacks.ts";
import type { Writer } from "./set-records.ts";
import { isCopyAway, isDue, isTransferring, isWriterAway, wakeSet, wakeSetsOn } from "./sets.ts";
import { isUndecided } from "../inventory/stage.ts";
import { noteOldCopies } from "./snapshot-times.ts";
import { dropWaiting } from "./task-slots.ts";
import { advanceTransfer, forgetFailedRecovery, forgetWaiting } from "./transfers.ts";
import { stopRivals, stopSuperseded } from "../inventory/unrecorded-writers.ts";
import { dropUncreatedCopies, keepUpCopies } from "./upkeep.ts";

const PROBE_INTERVAL_MS = 10_000;

/** Call it before the service launches instances. Each step may replace the record, so the next one reads it again. */
export function reviewSets(state: State, service: Service): void {
  if (state.copies.writers.size === 0 && state.copies.inventory.id === undefined) return;
  for (const index of [...service.volumes.keys()]) {
    const step = (run: (writer: Writer) => void): void => {
      const writer = service.volumes.get(index);
      if (isWriter(writer) && writer.isConfirmed) run(writer);
    };
    reviewEmptyVolume(state, service, service.volumes.get(index)!);
    applyInventory(state, service, service.volumes.get(index)!);
    step((writer) => stopSuperseded(state, service, writer));
    if (isUndecided(state, service, index)) {
      holdTasks(state, service.volumes.get(index) as Writer);
      continue;
    }
    step((writer) => stopRivals(state, service, writer));
    step((writer) => reviewRollback(state, service, writer));
    step((writer) => noteOldCopies(state, writer));
    step((writer) => forgetFailedRecovery(state, service, writer));
    step((writer) => dropUncreatedCopies(state, service, writer));
    step((writer) => requestListings(state, writer));
    step((writer) => isTransferring(writer) || recoverIfLost(state, service, writer));
    step((writer) => advanceTransfer(state, service, writer));
    step((writer) => isTransferring(writer) || keepUpCopies(state, service, writer));
    step((writer) => {
      for (const copy of writer.set.copies) reviewCopyTask(state, service, writer, copy);
      watchHosts(state, service, writer);
    });
  }
}

/** Has the services reviewed whose writers or copies the event may concern. */
export function followSetHosts(state: State, event: SchedulerEvent): void {
  if (event.type === "agents") for (const { agentId } of event.agents) wakeSetsOn(state, agentId);
  if (event.type === "subscribed" || (event.type === "agents" && event.endsList))
    for (const writer of state.copies.writers.values()) wakeSet(state, writer);
}

/** Nothing is launched for a writer that is not verified. The running tasks go on, and renew its lease, unless their host is drained. */
function holdTasks(state: State, writer: Writer): void {
  for (const { token } of [writer, ...writer.set.copies]) dropWaiting(state, token);
  for (const { task, agentId } of writer.set.copies)
    if (task !== undefined && state.placement.vacatedAgents.has(agentId)) state.tracker.kill(task.taskId);
}

function watchHosts(state: State, service: Service, writer: Writer): void {
  const { copies, isGone } = writer.set;
  if (isGone === true) forgetWaiting(state, service, writer);
  const isEmpty = copies.every((copy) => isListedAsEmpty(state, writer, copy));
  if (isGone === true && isEmpty) return loseVolume(state, writer);
  const doubtful = copies
    .filter((copy) => isCopyAway(state, copy) || state.copies.watch(copy.token).waiting !== undefined)
    .map(({ agentId }) => agentId);
  if (isGone !== true && isWriterAway(state, writer)) doubtful.push(writer.agentId);
  const watch = state.copies.watch(writer.token);
  if (doubtful.length === 0 || state.subscribedAt === undefined) return;
  if (watch.probeAt <= state.now) {
    for (const agentId of doubtful) probeAgent(state, agentId);
    watch.probeAt = state.now + PROBE_INTERVAL_MS;
  }
  isDue(state, writer, watch.probeAt);
}
