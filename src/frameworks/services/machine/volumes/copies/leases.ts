/** Recovers an index automatically, once the lease of its instance has certainly ended (21.6). */
import { reportIn } from "../../../../../core/model/volumes/copy-labels.ts";
import { isTerminal, TaskState, type TaskStatus } from "../../../../../sdk/index.ts";
import { leaseSecondsOf } from "../../../definitions/durability.ts";
import { staysEnded } from "../../instances/ended.ts";
import { parseTaskId, predatesRestore } from "../../instances/task-ids.ts";
import { currentVersion, type Service, type State } from "../../state.ts";
import type { Writer } from "./set-records.ts";
import { byNewest, isCopyAvailable, isDue, isTransferring, isWriterAway, launchedAt } from "./sets.ts";
import { wasLeftBehind } from "./snapshot-times.ts";
import { beginTransfer } from "./transfer-log.ts";
import { waitsForHome } from "../../rules/homes.ts";

/** The shares of a lease: for which a host may be out of contact without any effect, and for differences between clocks and the kill. */
const PATIENCE_SHARE = 1 / 2;
const MARGIN_SHARE = 1 / 6;
const MIN_MARGIN_MS = 2_000;
const RETRY_MS = 60_000;

export function recoverIfLost(state: State, service: Service, writer: Writer): void {
  if (isTransferring(writer)) return;
  const watch = state.copies.watch(writer.token);
  watch.outSince = isWriterAway(state, writer) ? (watch.outSince ?? state.now) : undefined;
  if (watch.outSince === undefined || whyNotAutomatic(service, writer) !== undefined) return;
  const { launch, transfer: last, copies } = writer.set;
  const [target] = copies.filter((copy) => copy.snapshots.length > 0 && !wasLeftBehind(copy) && isCopyAvailable(state, copy)).sort(byNewest);
  const retryAt = last?.reason === "automatic" && last.stage === "failed" && last.since > watch.outSince ? last.since + RETRY_MS : 0;
  if (target === undefined || !isDue(state, writer, Math.max(retryAt, watch.outSince + launch!.leaseSeconds! * 1_000 * PATIENCE_SHARE))) return;
  const places = { fromHost: writer.host, toHost: target.host, toAgentId: target.agentId };
  beginTransfer(state, writer, { id: state.newId(), reason: "automatic", stage: "reserving", startedAt: state.now, since: state.now, ...places });
}

/** Returns undefined if the loss of the writer's host leads to an automatic recovery. */
export function whyNotAutomatic(service: Service, writer: Writer): string | undefined {
  const { launch, fetchedSerial = 0, abandonedSerial = 0 } = writer.set;
  if (leaseSecondsOf(currentVersion(service).app) === undefined) return "onHostLoss is wait";
  if (!service.record.indexes.includes(writer.index) || writer.isImporting === true) return "the instance is stopped";
  if (waitsForHome(service)) return "the copy lacks the data in its host paths";
  if (staysEnded(service, writer.index)) return "the instance has ended";
  // An earlier release launches instances without a lease, and leaves the record as it is.
  const isLeased = launch?.leaseSeconds !== undefined && launchedAt(service, writer.index).every(({ record }) => record.taskId === launch.taskId);
  if (!isLeased) return "the instance was started without a lease";
  const filled = writer.set.copies.filter(({ snapshots }) => snapshots.length > 0);
  if (filled.length > 0 && filled.every(wasLeftBehind)) return "the copy was already old when the host was lost";
  return fetchedSerial > abandonedSerial ? undefined : "the copy had not taken over the renewal of the lease";
}

/** The time by which the lease has certainly ended. Undefined while it may still be renewed. */
export function fencedAt(state: State, writer: Writer): number | undefined {
  const { launch, copies, fetchedSerial = 0 } = writer.set;
  const mayRenew = copies.some(({ task }) => task !== undefined && (task.leaseSerial ?? 0) >= fetchedSerial);
  if (mayRenew || state.subscribedAt === undefined) return undefined;
  const leaseMs = launch!.leaseSeconds! * 1_000;
  const since = Math.max(state.subscribedAt, state.copies.watch(writer.token).renewedAt, writer.set.transfer!.since);
  return since + leaseMs + Math.max(MIN_MARGIN_MS, leaseMs * MARGIN_SHARE);
}

/**
 * Call it for each update before the tracker acknowledges it, because that may renew a lease or grant the first one. A writer that
 * has been given up gets its kill first. The tracker would send that later, or not again after a takeover.
 */
export function noteRenewal(state: State, status: TaskStatus): void {
  const taskId = status.taskId?.value ?? "";
  if (state.copies.writers.size === 0 || status.uuid === undefined || status.uuid.length === 0) return;
  const instance = state.instances.byTaskId.get(taskId);
  const writer = instance?.service.volumes.get(instance.record.index);
  if (writer?.set !== undefined && writer.agentId === instance!.record.launch?.agentId) {
    state.copies.watch(writer.token).renewedAt = state.now;
    return;
  }
  const isLive = !isTerminal(status.state) && status.state !== TaskState.TASK_UNKNOWN;
  const isGivenUp = instance === undefined ? state.tracker.get(taskId) === undefined : writer?.set !== undefined;
  if (isLive && isGivenUp && reportIn(status) !== undefined && !predatesRestore(state, parseTaskId(taskId).uuid)) {
    state.calls.push({ type: "kill", taskId, graceMs: undefined });
  }
}
