/**
 * Brings the writers and copies of one service one step closer to its definition.
 *
 *   new --> sound <---- a move or a recovery has begun a generation ----+
 *             |                                                         |
 *             +-- a move is requested ----------------------------------+
 *             +-- its disk is set back --> rolled back -----------------+   or its owner accepts that state
 *             +-- its host is lost -----> away -------------------------+   or that host returns
 *                                          +-- declared gone --> gone --+
 *                                                                 +-- every copy is listed as empty --> lost
 *
 * A restore of etcd makes a set in any of these states *undecided*, until the inventory has verified its record. `STEPS` are for the
 * others. Only the steps named `destroy…` give up data, and destruction.ts decides whether they may. A copy that is marked as surplus
 * is judged again at its offer (copy-offers.ts).
 */
import type { SchedulerEvent } from "../../../../sdk/index.ts";
import type { Service, State } from "../state.ts";
import { applyInventory } from "./inventory/apply.ts";
import { reviewEmptyVolume } from "./inventory/empty-volumes.ts";
import { isUndecided } from "./inventory/stage.ts";
import { stopRivals, stopSuperseded } from "./inventory/unrecorded-writers.ts";
import { destroyEmptyCopiesOfGoneWriter, probeAgent } from "./volume-agents.ts";
import { replaceCopyTasks } from "./copies/copy-launches.ts";
import { isWriter } from "./copies/copy-state.ts";
import { recoverIfLost } from "./copies/leases.ts";
import { requestListings } from "./copies/listings.ts";
import { stopIfRolledBack } from "./copies/rollbacks.ts";
import type { Writer } from "./copies/set-records.ts";
import { isCopyAway, isDue, isWriterAway, wakeSet, wakeSetsOn } from "./copies/sets.ts";
import { markOldCopies } from "./copies/snapshot-times.ts";
import { dropWaiting } from "./copies/task-slots.ts";
import { advanceTransfer, forgetFailedRecovery, forgetWaiting } from "./copies/transfers.ts";
import { adjustCopyCount, destroyUncreatedCopies, destroyUnwantedCopies } from "./copies/upkeep.ts";

const PROBE_INTERVAL_MS = 10_000;

type Step = (state: State, service: Service, writer: Writer) => void;

const STEPS: readonly Step[] = [
  // Instances that must not write.
  stopRivals,
  stopIfRolledBack,
  // The recorded state of the copies.
  markOldCopies,
  forgetFailedRecovery,
  destroyUncreatedCopies,
  requestListings,
  // Moves and recoveries.
  recoverIfLost,
  advanceTransfer,
  // The number of copies, and their tasks.
  destroyUnwantedCopies,
  adjustCopyCount,
  replaceCopyTasks,
  // Hosts that are lost.
  cancelLaunchOnGoneHost,
  destroyEmptyCopiesOfGoneWriter,
  probeDoubtfulHosts,
];

/** Call it before the service launches instances. */
export function reviewSets(state: State, service: Service): void {
  if (state.copies.writers.size === 0 && state.copies.inventory.id === undefined) return;
  for (const index of [...service.volumes.keys()]) {
    reviewEmptyVolume(state, service, service.volumes.get(index)!);
    applyInventory(state, service, service.volumes.get(index)!);
    run(stopSuperseded, state, service, index);
    if (isUndecided(state, service, index)) holdTasks(state, service.volumes.get(index) as Writer);
    else for (const step of STEPS) run(step, state, service, index);
  }
}

/** Has the services reviewed whose writers or copies the event may concern. */
export function followSetHosts(state: State, event: SchedulerEvent): void {
  if (event.type === "agents") for (const { agentId } of event.agents) wakeSetsOn(state, agentId);
  if (event.type === "subscribed" || (event.type === "agents" && event.endsList))
    for (const writer of state.copies.writers.values()) wakeSet(state, writer);
}

/** A step may replace or remove the record, so each one reads it again. */
function run(step: Step, state: State, service: Service, index: number): void {
  const writer = service.volumes.get(index);
  if (isWriter(writer) && writer.isConfirmed) step(state, service, writer);
}

/** Nothing is launched for a writer that is not verified. The running tasks continue, and renew its lease, unless their host is drained. */
function holdTasks(state: State, writer: Writer): void {
  for (const { token } of [writer, ...writer.set.copies]) dropWaiting(state, token);
  for (const { task, agentId } of writer.set.copies)
    if (task !== undefined && state.placement.vacatedAgents.has(agentId)) state.tracker.kill(task.taskId);
}

function cancelLaunchOnGoneHost(state: State, service: Service, writer: Writer): void {
  if (writer.set.isGone === true) forgetWaiting(state, service, writer);
}

/** Only the masters know whether a host that is out of contact has been declared gone. */
function probeDoubtfulHosts(state: State, _service: Service, writer: Writer): void {
  const { copies, isGone } = writer.set;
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
