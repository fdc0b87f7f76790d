/**
 * Takes a move or a recovery through its stages (21.4, 21.5). Each step depends only on what is stored, so any term can continue it.
 *
 * The new generation is stored with the stage `starting`:
 *
 *   copying --> reserving --move--> syncing --> stopping --> handover --> starting --ready--> done
 *                   |                            ^    |                    ^   ^
 *                   +------ recover -------------+    +-- host is off, or -+   |
 *                   |                                     has the snapshot     |
 *                   +------ automatic --> fencing --lease has ended------------+
 *
 * Any stage before starting can end in failed. The instance then continues on its old host.
 */
import { claimLimits } from "../../../../../core/model/offers/claims.ts";
import type { CopyProblem } from "../../../../../core/model/volumes/copy-tasks.ts";
import { TaskState } from "../../../../../sdk/index.ts";
import { briefReason } from "../../../../common/waiting/brief-reason.ts";
import { staysEnded } from "../../instances/ended.ts";
import { absenceOf } from "../../instances/failed-disks.ts";
import { forgetInstance, stopInstance } from "../../instances/instances.ts";
import { describeAmounts, isNothing } from "../../placement/amounts.ts";
import { countReady, DrainCapacity } from "../../placement/drain-capacity.ts";
import { currentVersion, type Service, type State } from "../../state.ts";
import { imageViewOf, launchObstacle } from "./copy-images.ts";
import { hasTaskFor } from "./copy-launches.ts";
import { requestCopy } from "./copy-placement.ts";
import { isDrainCancelled, isDrainPatient } from "./drains.ts";
import { fencedAt, whyNotAutomatic } from "./leases.ts";
import { handOver, replaceWriter, rewindInPlace } from "./promotion.ts";
import { rollbackOf } from "./rollbacks.ts";
import type { CopyRecord, CopyTask, Transfer, TransferStage, Writer } from "./set-records.ts";
import { updateSet } from "./set-updates.ts";
import { isCopyAvailable, isCopyAway, isDue, isTransferring, isVerified, isWriterAway, isWriterUp, launchedAt, orphansOn, targetOf } from "./sets.ts";
import { slotWaitOf } from "./slot-waits.ts";
import { dropWaiting } from "./task-slots.ts";
import { endTransfer, isMove, setStage } from "./transfer-log.ts";
import { stopOrphansOn } from "./orphan-writers.ts";
import { noteUnsupported } from "./upkeep.ts";

/** How long a stage waits for an offer of the target. */
const OFFER_TIMEOUT_MS = 30_000;
/** One offer may have only a part of what is free on its agent. */
const ROOM_TIMEOUT_MS = 6_000;
/** How long a round may report a problem, or a handover no progress. */
const STALL_TIMEOUT_MS = 120_000;
const SLOT_TIMEOUT_MS = 3_600_000;
/** A pull that stalls fails by itself. This bounds one that is merely slow. */
const IMAGE_TIMEOUT_MS = 3_600_000;
/** A first round that took longer is not recent, so a move waits for a second one. */
const RECENT_MS = 10_000;

type Step = (state: State, service: Service, writer: Writer, transfer: Transfer) => string | void;

/** A step returns the reason if the transfer has failed. */
const STEPS: Readonly<Record<Exclude<TransferStage, "done" | "failed">, Step>> = {
  copying(state, service, writer, { toAgentId, toHost, since }) {
    const target = targetOf(writer);
    if (target?.isConfirmed === true) return void setStage(state, writer, "reserving");
    if (target === undefined) requestCopy(state, service, writer, toAgentId);
    if (!isDue(state, writer, since + OFFER_TIMEOUT_MS)) return;
    const reason = briefReason(state.tracker, state.copies.watch(writer.token).waiting?.taskId ?? "");
    return `no copy could be created on ${toHost}: ${reason?.message ?? "its task did not start"}`;
  },

  reserving(state, _service, writer, { toHost, since }) {
    const { token, agentId } = targetOf(writer)!;
    const { noRoom } = state.copies.watch(token);
    if (noRoom === undefined) return isOverdue(state, writer, since + OFFER_TIMEOUT_MS) ? `${toHost} has not offered the copy` : undefined;
    const { busyAt = 0, lack = {} } = state.room.needs.get(token) ?? {};
    const preemptionMs = !isNothing(lack) && state.room.preemptibleAgents.has(agentId) ? claimLimits.graceMs : 0;
    if (!isDue(state, writer, Math.max(noRoom.since + preemptionMs, busyAt) + ROOM_TIMEOUT_MS)) return;
    const amount = isNothing(lack) ? "" : `; no other instance can give up the missing ${describeAmounts(lack)}`;
    return `${toHost} cannot take the instance: ${noRoom.reason}${amount}`;
  },

  syncing(state, service, writer, transfer) {
    const target = targetOf(writer)!;
    const { task, problem, token } = target;
    const isSyncing = task !== undefined && hasTaskFor(state, currentVersion(service).app, writer, target, "sync");
    const rounds = isSyncing && problem === undefined ? task.rounds : 0;
    // Until this task has reported a round, the state of the images may be that of an earlier task.
    const image = rounds > 0 ? imageViewOf(state, service, writer, target) : undefined;
    const mayFail = transfer.reason !== "drain" || isDrainPatient(state, writer);
    if (image?.state === "failed" && mayFail) return image.message;
    if (image?.state === "fetching") return isDue(state, writer, transfer.since + IMAGE_TIMEOUT_MS) ? `after an hour, ${image.message}` : undefined;
    if (rounds > 1 || (rounds === 1 && state.now < task!.launchedAt + RECENT_MS)) {
      if (!mayStop(service, writer, transfer)) return;
      const obstacle = mayFail ? launchObstacle(state, service, writer.index) : undefined;
      return obstacle ?? advanceTransfer(state, service, setStage(state, writer, "stopping"));
    }
    const isWorking = isSyncing && problem === undefined && (rounds > 0 || state.copies.watch(token).progress !== undefined);
    const timeoutMs = target.wait === undefined ? STALL_TIMEOUT_MS : SLOT_TIMEOUT_MS;
    if (isWorking || !isOverdue(state, writer, transfer.since + timeoutMs)) return;
    return `the copy on ${transfer.toHost} gets no snapshot: ${slotWaitOf(writer.host, target) ?? problem?.message ?? "its task has not reported one"}`;
  },

  fencing(state, service, writer, transfer) {
    forgetWaiting(state, service, writer);
    const obstacle = whyNotAutomatic(service, writer);
    if (obstacle !== undefined) return obstacle;
    const lastRound = lastRoundOf(state, service, writer, transfer);
    const current = lastRound === transfer.lastRound ? writer : updateSet(state, writer, { transfer: { ...transfer, lastRound } });
    if ((lastRound === "fetched" || lastRound === "missed") && targetOf(current)!.task === undefined) replaceWriter(state, service, current);
  },

  stopping(state, service, writer, { reason, from }) {
    const target = targetOf(writer);
    if (from !== undefined) {
      // Each round deletes snapshots, so the instance is stopped only when the rounds have ended.
      if (target === undefined && writer.set.copies.some((copy) => copy.task !== undefined && !isCopyAway(state, copy))) return;
      if (!(target ?? writer.set).snapshots.includes(from)) return `the snapshot ${from} has been deleted`;
    }
    forgetWaiting(state, service, writer);
    for (const instance of launchedAt(service, writer.index)) {
      if (instance.record.stopReason === undefined) stopInstance(state, instance, reason === "drain" ? "drained" : "requested");
    }
    stopOrphansOn(state, writer);
    const isOrphanWriting = orphansOn(state, writer).some(({ status }) => reason !== "declared" || status.state !== TaskState.TASK_UNREACHABLE);
    const isWritten = isOrphanWriting || launchedAt(service, writer.index).length > 0;
    const hasEnded = !isWritten || (reason === "declared" && isWriterAway(state, writer));
    if (!hasEnded || target?.task !== undefined) return;
    if (target === undefined) rewindInPlace(state, writer);
    else if (reason === "declared") replaceWriter(state, service, writer);
    else setStage(state, writer, "handover");
  },

  handover(state, _service, writer, { toHost, since }) {
    const { task, token } = targetOf(writer)!;
    if (task === undefined) return isOverdue(state, writer, since + OFFER_TIMEOUT_MS) ? `${toHost} has not offered the copy` : undefined;
    const timeoutMs = state.copies.watch(token).progress === undefined ? STALL_TIMEOUT_MS : 5 * STALL_TIMEOUT_MS;
    return isOverdue(state, writer, since + timeoutMs) ? `${toHost} has not fetched the last snapshot in time` : undefined;
  },

  starting(state, service, writer) {
    const launched = launchedAt(service, writer.index);
    for (const instance of launched) if (instance.record.launch!.agentId !== writer.agentId) forgetInstance(state, instance);
    const isReady = writer.set.from === undefined && launched.some((each) => each.phase === "running" && (each.isReady || each.hold === "ready"));
    const hasRun = writer.set.from === undefined && staysEnded(service, writer.index);
    if (isReady || hasRun || !service.record.indexes.includes(writer.index)) endTransfer(state, writer, "done");
  },
};

export function advanceTransfer(state: State, service: Service, writer: Writer): void {
  const { transfer } = writer.set;
  if (transfer === undefined || transfer.stage === "done" || transfer.stage === "failed") return;
  if (transfer.stage !== "copying" && transfer.stage !== "starting") dropWaiting(state, writer.token);
  const failure =
    (isTransferring(writer) ? obstacleOf(state, writer, transfer) : undefined) ?? STEPS[transfer.stage](state, service, writer, transfer);
  if (typeof failure !== "string") return;
  const ended = endTransfer(state, state.copies.writers.get(writer.token)!, "failed", failure);
  const isRecovery = transfer.reason === "automatic" || transfer.reason === "declared";
  if (isRecovery && isWriterAway(state, ended)) updateSet(state, ended, { failedRecovery: failure });
}

/** The failure of a recovery is of no interest once the host has returned, and must not be shown at its next loss. */
export function forgetFailedRecovery(state: State, service: Service, writer: Writer): void {
  if (writer.set.failedRecovery !== undefined && isWriterUp(state, service, writer)) updateSet(state, writer, { failedRecovery: undefined });
}

/** Call it in the stage `reserving`, when an offer has shown the room for the instance. */
export function noteRoom(state: State, writer: Writer): void {
  const transfer = writer.set.transfer!;
  const hopeful = writer.set.failedRecovery === undefined ? writer : updateSet(state, writer, { failedRecovery: undefined });
  setStage(state, hopeful, isMove(transfer) ? "syncing" : transfer.reason === "automatic" ? "fencing" : "stopping");
}

/** Call it when a task with `handover` has ended. There is no problem if it has finished. */
export function finishHandover(state: State, writer: Writer, task: CopyTask, problem: CopyProblem | undefined): void {
  const { transfer, generation } = writer.set;
  const service = state.services.get(writer.serviceId);
  if (service === undefined || transfer?.stage !== "handover" || task.generation !== generation || !isVerified(state, writer)) return;
  if (problem === undefined) handOver(state, service, writer, task.snapshot);
  else endTransfer(state, writer, "failed", `${transfer.toHost} could not fetch the last snapshot: ${problem.message}`);
}

function obstacleOf(state: State, writer: Writer, { reason, stage, from, toAgentId, toHost }: Transfer): string | undefined {
  const isAway = isWriterAway(state, writer);
  if (reason === "automatic" && !isAway) return `${writer.host} has returned`;
  if (reason !== "automatic" && reason !== "declared" && writer.set.isRolledBack === true) return rollbackOf(writer);
  // A handover may have all that it needs already, and otherwise fails by itself.
  if (reason !== "automatic" && reason !== "declared" && isAway && stage !== "handover") return absenceOf(state, writer);
  if (reason === "drain" && (stage === "reserving" || stage === "syncing") && isDrainCancelled(state, writer)) return "the drain was cancelled";
  if (toAgentId === undefined || stage === "copying") return undefined;
  const target: CopyRecord | undefined = targetOf(writer);
  if (target === undefined) return `the copy on ${toHost} is gone`;
  // Its host may have returned to an earlier state since the recovery chose it.
  const needsNewest = (reason === "automatic" || reason === "declared") && from === undefined;
  if (needsNewest && target.snapshots.length === 0) return `the copy on ${toHost} has no snapshot`;
  return isCopyAvailable(state, target)
    ? noteUnsupported(state, writer, target)
    : isCopyAway(state, target)
      ? absenceOf(state, target)
      : `${toHost} is deactivated, or being drained`;
}

/** A round that begins after the end of the lease has every write. Only a writer that has served a round since its loss is waited for. */
function lastRoundOf(state: State, service: Service, writer: Writer, { lastRound }: Transfer): Transfer["lastRound"] {
  const endedAt = fencedAt(state, writer);
  if (endedAt === undefined || !isDue(state, writer, endedAt)) return undefined;
  if (lastRound === "fetched" || lastRound === "missed") return lastRound;
  const target = targetOf(writer)!;
  const hasFetched = (target.task?.rounds ?? 0) > 0;
  const isFetching = target.task !== undefined && (target.wait ?? state.copies.watch(target.token).progress) !== undefined;
  if (lastRound === undefined) return hasFetched || isFetching ? "due" : "missed";
  if (hasFetched && hasTaskFor(state, currentVersion(service).app, writer, target, "last")) return "fetched";
  return isDue(state, writer, endedAt + (isFetching ? 5 * STALL_TIMEOUT_MS : OFFER_TIMEOUT_MS)) ? "missed" : "due";
}

/** A drain stops an instance only if the service can do without it. */
function mayStop(service: Service, { index }: Writer, { reason }: Transfer): boolean {
  if (reason !== "drain") return true;
  const isLeaving = (other: number): boolean => other === index || service.volumes.get(other)?.set?.transfer?.stage === "stopping";
  return countReady(service, ({ record }) => !isLeaving(record.index)) >= new DrainCapacity(service).minReady;
}

/** The time without a connection to the masters does not count. */
function isOverdue(state: State, writer: Writer, at: number): boolean {
  return state.subscribedAt !== undefined && isDue(state, writer, Math.max(at, state.subscribedAt + OFFER_TIMEOUT_MS));
}

export function forgetWaiting(state: State, { instances }: Service, { index }: Writer): void {
  for (const instance of instances.values()) if (instance.record.index === index && instance.phase === "waiting") forgetInstance(state, instance);
}
