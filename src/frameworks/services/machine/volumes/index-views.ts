/** Shows the copies, snapshots and transfers of a service, and explains what its indexes wait for. */
import { compareSnapshots } from "../../../../core/model/volumes/copy-tasks.ts";
import { briefReason } from "../../../common/waiting/brief-reason.ts";
import type { CopyView, IndexCopiesView, SnapshotView, TransferView } from "../../copy-views.ts";
import { leaseSecondsOf, wantsCopy } from "../../definitions/durability.ts";
import type { VolumeMessage, Waiting } from "../../views.ts";
import { absenceOf, diskConditionOf } from "../instances/failed-disks.ts";
import type { VolumeRecord } from "../records.ts";
import { currentVersion, type Service, type State } from "../state.ts";
import { imageViewOf } from "./copies/copy-images.ts";
import { SEARCH_MS } from "./copies/copy-placement.ts";
import { isWriter } from "./copies/copy-state.ts";
import { hostOf } from "./inventory/found-sets.ts";
import { inventoryAdvice } from "./inventory/gate.ts";
import { whyNotAutomatic } from "./copies/leases.ts";
import { hasOtherPrincipal, isListedAsEmpty } from "./copies/listings.ts";
import { rollbackOf } from "./copies/rollbacks.ts";
import type { CopyRecord, Reported, Transfer, TransferStage, Writer } from "./copies/set-records.ts";
import {
  isCopyAvailable,
  isCopyAway,
  byNewest,
  isAgentAway,
  isTransferring,
  isVerified,
  isVolumeAway,
  isWriterAway,
  launchedAt,
  newestOf,
  rivalsOf,
  targetOf,
} from "./copies/sets.ts";
import { awaitsInventory, isLaunchHeld } from "./inventory/stage.ts";
import { slotWaitOf } from "./copies/slot-waits.ts";
import { oldAt, timeOf } from "./copies/snapshot-times.ts";
import { isMove } from "./copies/transfer-log.ts";
import { MAX_RECORDED_COPIES } from "./copies/upkeep.ts";

const MAX_NAMED_HOSTS = 3;

const STAGES: Readonly<Record<TransferStage, readonly [shown: TransferView["stage"], waitsFor?: string]>> = {
  copying: ["copying", "creating a copy on the new host"],
  reserving: ["copying", "reserving room for the instance"],
  syncing: ["copying", "fetching a recent snapshot"],
  fencing: ["fencing", "waiting for the end of the old instance's lease"],
  stopping: ["stopping", "stopping the instance"],
  handover: ["stopping", "fetching the last snapshot"],
  starting: ["starting", "waiting until the instance is ready"],
  done: ["done"],
  failed: ["failed"],
};

export function indexViews(state: State, service: Service, withSnapshots: boolean): IndexCopiesView[] {
  const { seed } = service.record;
  if (seed !== undefined && service.volumes.size === 0)
    return [{ index: 0, host: "", hostState: "up", copies: [], transfer: transferView(seed.transfer) }];
  const volumes = [...service.volumes.values()].sort((a, b) => a.index - b.index);
  return volumes.map((volume) => ({
    index: volume.index,
    host: volume.host,
    hostState: volume.set?.isGone === true ? "gone" : isWriterAway(state, volume) ? "silent" : "up",
    ...(diskConditionOf(state, volume) !== undefined && { isDiskFailed: true }),
    ...(volume.set?.isRolledBack === true && { isRolledBack: true }),
    copies: copyViews(state, service, volume),
    ...(isWriter(volume) && inventoryAndLease(state, service, volume)),
    divergedOn: divergedOf(state, service, volume.index).map(({ host }) => host),
    ...(withSnapshots && { snapshots: snapshotViews(state, service, volume) }),
    ...(volume.set?.transfer && { transfer: transferView(volume.set.transfer, delayOf(state, service, volume as Writer)) }),
  }));
}

function inventoryAndLease(
  state: State,
  service: Service,
  writer: Writer,
): Pick<IndexCopiesView, "doubt" | "recoversAutomatically" | "failedRecovery"> {
  if (!isVerified(state, writer)) return { doubt: inventoryAdvice(state, writer) };
  if (!isWriterAway(state, writer)) return {};
  const [message, isAutomatic] = [writer.set.failedRecovery, whyNotAutomatic(service, writer) === undefined];
  if (message !== undefined) return { failedRecovery: { message, isRetried: isAutomatic } };
  return isAutomatic ? { recoversAutomatically: true } : {};
}

/** Why the stage of the transfer takes longer than usual: room, a slot, the target's images, or what the agent of the new writer has reported. */
function delayOf(state: State, service: Service, writer: Writer): string | undefined {
  const [{ stage, fromHost }, target] = [writer.set.transfer!, targetOf(writer)];
  if (stage === "starting") return writer.set.problem?.message ?? slotWaitOf(fromHost, { host: writer.host, wait: writer.set.wait });
  const isMakingRoom = stage === "reserving" && state.room.needs.get(target?.token ?? "")?.busyAt !== undefined;
  if (isMakingRoom) return `other instances are leaving ${target!.host} to make room`;
  if (stage === "syncing" && target?.wait !== undefined) return slotWaitOf(writer.host, target);
  const hasSnapshot = stage === "syncing" && target?.task !== undefined && target.task.rounds > 0;
  const image = hasSnapshot ? imageViewOf(state, service, writer, target) : undefined;
  return image?.state === "fetching" ? `the instance keeps running while ${image.message}` : undefined;
}

export function transferView(transfer: Transfer, delay?: string): TransferView {
  const { id, reason, fromHost, toHost, startedAt, lost, message } = transfer;
  const [stage, waitsFor] = STAGES[transfer.stage];
  const awaitsCapacity = transfer.stage === "syncing" && transfer.reason === "drain";
  const usual = awaitsCapacity ? `${waitsFor}, and waiting until the service can do without the instance` : waitsFor;
  const kind = reason === "move" || reason === "drain" ? ({ kind: "move" } as const) : ({ kind: "recovery", cause: reason } as const);
  return { id, ...kind, stage, fromHost, toHost, startedAt, lost, message: message ?? delay ?? usual };
}

/** The kept volumes of this index that a recovery has replaced. */
export function divergedOf(state: State, { record: { id, owner } }: Service, index: number): Writer[] {
  const own = [...state.volumes.removalsById.get(id)].filter(
    ({ record }) => record.setAside !== undefined && record.owner.principal === owner.principal,
  );
  return own.map(({ volumes }) => volumes.get(index)).filter((volume) => isDiverged(state, volume));
}

/** After a restore of etcd, a volume that the backup shows as sealed may have become the live data again. */
export function isDiverged(state: State, volume: VolumeRecord | undefined): volume is Writer {
  return isWriter(volume) && volume.set.isSealed === true && isVerified(state, volume);
}

/** For the wanted indexes that have no instance because of their copies. */
export function copyWaits(state: State, service: Service): Waiting[] {
  const held =
    state.copies.writers.size === 0 && state.copies.inventory.id === undefined
      ? []
      : service.record.indexes.filter((index) => isLaunchHeld(state, service, index));
  const empty = held.filter((index) => launchedAt(service, index).length === 0);
  return empty.map((index) => ({ code: "volume", ...holdMessage(state, service, service.volumes.get(index)!), indexes: [index] }));
}

/** Returns advice for the owner while the writer's host is away. Undefined if no copy has a snapshot. */
export function recoveryAdvice(state: State, service: Service, volume: VolumeRecord): VolumeMessage | undefined {
  if (isWriter(volume) && !isVerified(state, volume)) return { message: `But ${inventoryAdvice(state, volume)}`, hasDoubt: true };
  const copy = shownCopies(state, volume).find(({ snapshots }) => snapshots.length > 0);
  if (!isWriter(volume) || copy === undefined) return undefined;
  if (!isCopyAvailable(state, copy)) {
    const wipe = `mesarch data wipe ${volume.serviceId} ${volume.index} --keep`;
    return { message: `Its copy on ${copy.host} is out of reach. To keep both, but start empty elsewhere now, run ${wipe}` };
  }
  const source = `its copy of ${new Date(timeOf(newestOf(copy)!, volume.set, copy)).toISOString()} on ${copy.host}`;
  const obstacle = whyNotAutomatic(service, volume);
  const { failedRecovery } = volume.set;
  if (failedRecovery !== undefined) {
    const summary = `Its recovery from ${source} has failed: ${failedRecovery}`;
    if (obstacle === undefined) return { message: `${summary}. It is tried again every minute` };
    return { message: `${summary}. When that is corrected, ${recoveryStep(volume)}`, summary };
  }
  if (obstacle === undefined) {
    const loss = "which discards the later writes unless the copy can still fetch them";
    return { message: `Otherwise it is recovered automatically from ${source} when its lease has ended, ${loss}` };
  }
  const summary = leaseSecondsOf(currentVersion(service).app) === undefined ? "" : `It is not recovered automatically, because ${obstacle}`;
  return { message: joined(summary, `To continue from ${source} without the later writes, ${recoveryStep(volume)}`), summary };
}

/** Puts the advice between two sentences. */
export function withAdvice(before: string, { message, summary, ...rest }: VolumeMessage, after: string = ""): VolumeMessage {
  return { ...rest, message: joined(before, message, after), ...(summary !== undefined && { summary: joined(before, summary, after) }) };
}

function joined(...sentences: readonly string[]): string {
  return sentences.filter((each) => each !== "").join(". ");
}

/** Names both choices for a writer that has returned to an earlier state. */
export function rollbackAdvice(state: State, service: Service, writer: Writer): string {
  const { serviceId: id, index, host, set } = writer;
  const sentences = [`instance ${index} is stopped, because ${rollbackOf(writer)}`];
  if (state.settings.isRestored === true)
    sentences.push(
      "If only etcd was restored, and snapshots were switched off after its backup, that volume is complete, and accepting it loses nothing",
    );
  if (writer.isImporting === true) sentences.push("An import into that volume was not finished, so its files may be incomplete");
  const [copy] = shownCopies(state, writer).sort(byNewest);
  if (copy !== undefined && copy.snapshots.length > 0) {
    const time = new Date(timeOf(newestOf(copy)!, set, copy)).toISOString();
    const wait = isCopyAvailable(state, copy) ? "" : `bring ${copy.host} back, and `;
    const step = isWriterAway(state, writer) ? recoveryStep(writer) : `run mesarch data restore copy ${id} ${index}`;
    sentences.push(`To continue from its copy of ${time} on ${copy.host}, ${wait}${step}`);
  } else if (currentVersion(service).app.durability?.backup !== undefined) sentences.push(`For newer data, see mesarch data backups ${id}`);
  if (divergedOf(state, service, index).length > 0) sentences.push("An earlier recovery has kept volumes that may be newer: see mesarch data kept");
  sentences.push(`To continue on ${host} without any later writes, run mesarch data accept ${id} ${index}`);
  return sentences.join(". ");
}

/** A recovery from a silent host needs the statement that it is off. */
export function recoveryStep({ serviceId, index, host, set }: Writer): string {
  const command = `run mesarch data restore copy ${serviceId} ${index}`;
  return set.isGone === true ? command : `switch ${host} off, and ${command} --host-is-off`;
}

function holdMessage(state: State, service: Service, writer: VolumeRecord): VolumeMessage {
  if (!isWriter(writer) || awaitsInventory(state, writer)) return { message: inventoryAdvice(state, writer), hasDoubt: true };
  const { serviceId: id, index, host, set } = writer;
  const [rival] = rivalsOf(state, writer);
  if (rival !== undefined) {
    const other = hostOf(state, rival.record.launch.agentId);
    const step = `If that host is lost, switch it off, and run mesarch data accept ${id} ${index} --host-is-off`;
    return { message: `its earlier instance on ${other} must end first. ${step}` };
  }
  if (isTransferring(writer))
    return { message: `it is being ${isMove(set.transfer!) ? "moved" : "recovered"}: ${transferView(set.transfer!).message}` };
  if (set.isGone !== true) return { message: rollbackAdvice(state, service, writer) };
  const [best] = shownCopies(state, writer);
  const advice = recoveryAdvice(state, service, writer) ?? { message: unreportedAdvice(state, writer) };
  const namesWipe = best !== undefined && best.snapshots.length > 0 && !isCopyAvailable(state, best);
  return withAdvice(`${host} was declared gone`, advice, namesWipe ? "" : `To start empty instead, run mesarch data wipe ${id} ${index}`);
}

/** For a gone writer whose copies have reported no snapshot. */
function unreportedAdvice(state: State, writer: Writer): string {
  const copy = writer.set.copies.find((each) => !isListedAsEmpty(state, writer, each));
  if (copy === undefined) return "Its copy has no snapshot";
  const unlisted = hasOtherPrincipal(state, writer)
    ? "its agent has not listed it. It was made under another principal, as before the cluster was secured. " +
      "If that lasts, upgrade the masters and that agent, and check --trusted-frameworks"
    : "its agent has not listed it yet. If that lasts, check the disk of that host, and that agent's log";
  const step = isVolumeAway(state, copy) ? `${absenceOf(state, copy)}. Waiting for it loses nothing` : unlisted;
  return `Its copy on ${copy.host} has not reported a snapshot. It may still have the data, but ${step}`;
}

/** The copies from which an instance can be recovered now come first, and among them the newest. */
export function shownCopies(state: State, { set }: VolumeRecord): CopyRecord[] {
  const copies = (set?.copies ?? []).filter(({ isSurplus }) => isSurplus !== true);
  const rankOf = (copy: CopyRecord): number => (copy.snapshots.length === 0 ? 2 : isCopyAvailable(state, copy) ? 0 : 1);
  return copies.sort((a, b) => rankOf(a) - rankOf(b) || byNewest(a, b));
}

function copyViews(state: State, service: Service, volume: VolumeRecord): CopyView[] {
  const { app } = currentVersion(service);
  const copies = shownCopies(state, volume);
  if (copies.length === 0) {
    const progress = state.copies.watches.get(volume.token)?.progress;
    return wantsCopy(app) ? [{ host: undefined, state: "missing", takenAt: undefined, progress, problem: whyNoCopy(state, service, volume) }] : [];
  }
  return copies.map((copy) => {
    const snapshot = newestOf(copy);
    const takenAt = snapshot === undefined ? undefined : timeOf(snapshot, volume.set, copy);
    const isOld = state.now >= (oldAt(state, volume as Writer, copy) ?? 0);
    const shown = takenAt === undefined ? "missing" : isOld ? "old" : "current";
    const isUnreachable = !isCopyAvailable(state, copy);
    const problem = shown === "current" && !isUnreachable ? copy.problem?.message : whyBehind(state, service, volume as Writer, copy);
    const image = imageViewOf(state, service, volume, copy);
    const progress = state.copies.watches.get(copy.token)?.progress;
    return { host: copy.host, state: shown, takenAt, progress, problem, ...(image && { image }), ...(isUnreachable && { isUnreachable }) };
  });
}

/** Undefined while the first copy is on its way. */
function whyNoCopy(state: State, service: Service, volume: VolumeRecord): string | undefined {
  const { set, host, index, serviceId } = volume;
  if (set?.problem !== undefined) {
    // Volumes are converted only when an instance starts.
    const remedy = set.address === undefined ? `. When that is corrected, run mesarch service restart ${serviceId}` : "";
    return `${host} takes no snapshots: ${set.problem.message}${remedy}`;
  }
  if (set?.address === undefined) {
    const isRunning = launchedAt(service, index).some(({ phase, record }) => phase === "running" && record.taskId === set?.launch?.taskId);
    return isRunning
      ? `the agent on ${host} has not reported on the volumes. If that lasts, see its log, and run mesarch service restart ${serviceId}`
      : undefined;
  }
  if (isWriter(volume) && !isVerified(state, volume)) return inventoryAdvice(state, volume);
  if (isWriterAway(state, volume)) return absenceOf(state, volume);
  const { waiting, creationFailure } = state.copies.watches.get(volume.token) ?? {};
  const reason = briefReason(state.tracker, waiting?.taskId ?? "");
  if (reason === undefined || state.now < waiting!.since + SEARCH_MS) return creationFailure;
  const avoided = [...state.copies.unsupported.values()].filter(({ until }) => until > state.now).slice(0, MAX_NAMED_HOSTS);
  const causes = [reason.message, ...avoided.map((each) => each.reason).filter((each) => !reason.message.includes(each))];
  return `no other host can take a copy: ${causes.join("; ")}. Add a host with enough disk that meets the constraints`;
}

function whyBehind(state: State, service: Service, writer: Writer, copy: CopyRecord): string | undefined {
  if (!isVerified(state, writer)) return inventoryAdvice(state, writer);
  const purge = `mesarch data purge ${writer.serviceId} --copy HOST --index ${writer.index}`;
  const isFull = writer.set.copies.length >= MAX_RECORDED_COPIES;
  const outlook = isFull ? `; no further copy is made until one is destroyed with ${purge}` : "; another host gets a copy after ten minutes";
  const standIn = isWriterAway(state, writer) ? "" : outlook;
  if (copy.isUnlisted === true ? isAgentAway(state, copy.agentId) : isCopyAway(state, copy)) return `${absenceOf(state, copy)}${standIn}`;
  if (copy.isUnlisted === true)
    return `the agent on ${copy.host} has not listed its volumes since etcd was restored, and may need an upgrade${standIn}`;
  if (!isCopyAvailable(state, copy)) return `${copy.host} is drained or deactivated${copy.task === undefined ? standIn : ""}`;
  if (isWriterAway(state, writer)) return writer.set.isGone === true ? `${writer.host} is gone` : absenceOf(state, writer);
  if (writer.set.isRolledBack === true) return `it is paused, because the volume on ${writer.host} has returned to an earlier state`;
  if (writer.set.from !== undefined && !service.record.indexes.includes(writer.index))
    return `it is paused until instance ${writer.index} starts. Add that instance with mesarch service scale`;
  return writer.isImporting === true ? "it is paused for an import" : (slotWaitOf(writer.host, copy) ?? copy.problem?.message);
}

function snapshotViews(state: State, service: Service, volume: VolumeRecord): SnapshotView[] {
  const listed = (host: string, { snapshots, replaced = [] }: Reported): SnapshotView[] =>
    snapshots.map((id) => ({ id, takenAt: timeOf(id, volume.set), host, kind: replaced.includes(id) ? "replaced" : "history" }));
  const own = volume.set === undefined || volume.set.isGone === true ? [] : listed(volume.host, volume.set);
  const copied = shownCopies(state, volume).flatMap((copy) => listed(copy.host, copy));
  const diverged = divergedOf(state, service, volume.index).flatMap(({ host, set }) =>
    listed(host, set).map((each): SnapshotView => (each.id === newestOf(set) ? { ...each, kind: "diverged" } : each)),
  );
  return [...own, ...copied, ...diverged].sort((a, b) => compareSnapshots(a.id, b.id));
}
