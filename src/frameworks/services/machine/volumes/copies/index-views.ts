/** Shows the copies, snapshots and transfers of a service, and explains what its indexes wait for. */
import { compareSnapshots } from "../../../../../core/model/copy-tasks.ts";
import { briefReason } from "../../../../common/waiting/brief-reason.ts";
import type { CopyView, IndexCopiesView, SnapshotView, TransferView } from "../../../copy-views.ts";
import { leaseSecondsOf, wantsCopy } from "../../../definitions/durability.ts";
import type { Waiting } from "../../../views.ts";
import type { VolumeRecord } from "../../records.ts";
import { currentVersion, type Service, type State } from "../../state.ts";
import { imageViewOf } from "./copy-images.ts";
import { SEARCH_MS } from "./copy-placement.ts";
import { isWriter } from "./copy-state.ts";
import { whyNotAutomatic } from "./leases.ts";
import { type CopyRecord, type Reported, type Transfer, type TransferStage, UNCONFIRMED_SUCCESSOR, type Writer } from "./set-records.ts";
import {
  awaitedOrphan,
  byNewest,
  isCopyAway,
  isLaunchHeld,
  isTransferring,
  isVerified,
  isWriterAway,
  launchedAt,
  newestOf,
  targetOf,
} from "./sets.ts";
import { slotWaitOf } from "./slot-waits.ts";
import { oldAt, timeOf } from "./snapshot-times.ts";
import { isMove } from "./transfer-log.ts";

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
    copies: copyViews(state, service, volume),
    divergedOn: divergedOf(state, service, volume.index).map(({ host }) => host),
    ...(withSnapshots && { snapshots: snapshotViews(state, service, volume) }),
    ...(volume.set?.transfer && { transfer: transferView(volume.set.transfer, delayOf(state, service, volume as Writer)) }),
  }));
}

/** Why the stage of the transfer takes longer than usual: a slot, the target's images, or what the agent of the new writer has reported. */
function delayOf(state: State, service: Service, writer: Writer): string | undefined {
  const [{ stage, fromHost }, target] = [writer.set.transfer!, targetOf(writer)];
  if (stage === "starting") return writer.set.problem?.message ?? slotWaitOf(fromHost, { host: writer.host, wait: writer.set.wait });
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
  return own.map(({ volumes }) => volumes.get(index)).filter((volume): volume is Writer => volume?.set?.isSealed === true);
}

/** For the wanted indexes that have no instance because of their copies. */
export function copyWaits(state: State, service: Service): Waiting[] {
  const held = state.copies.writers.size === 0 ? [] : service.record.indexes.filter((index) => isLaunchHeld(state, service, index));
  const empty = held.filter((index) => launchedAt(service, index).length === 0);
  return empty.map((index) => ({ code: "volume", message: holdMessage(state, service, service.volumes.get(index) as Writer), indexes: [index] }));
}

/** Returns advice for the owner while the writer's host is away. Undefined if no copy has a snapshot. */
export function recoveryAdvice(service: Service, volume: VolumeRecord): string | undefined {
  const [copy] = volume.set?.copies.filter(({ snapshots }) => snapshots.length > 0).sort(byNewest) ?? [];
  if (!isWriter(volume) || copy === undefined) return undefined;
  const source = `its copy of ${new Date(timeOf(newestOf(copy)!, volume.set, copy)).toISOString()} on ${copy.host}`;
  const obstacle = whyNotAutomatic(service, volume);
  if (obstacle === undefined) return `It is recovered automatically from ${source} when its lease has ended`;
  const note = leaseSecondsOf(currentVersion(service).app) === undefined ? "" : `It is not recovered automatically, because ${obstacle}. `;
  return `${note}To continue from ${source}, ${recoveryStep(volume)}`;
}

/** A recovery from a silent host needs the statement that it is off. */
export function recoveryStep({ serviceId, index, host, set }: Writer): string {
  const command = `run mesarch data restore copy ${serviceId} ${index}`;
  return set.isGone === true ? command : `switch ${host} off, and ${command} --host-is-off`;
}

const doubtAbout = (host: string): string => `etcd was restored, and the instance may have left ${host} after the backup was made`;

/** No copy is made or replaced until the writer is verified (21.7). A copy that was destroyed after the backup never reports. */
function confirmationAdvice({ serviceId, index, host }: Writer): string {
  return `${doubtAbout(host)}. If ${host} was its last host, run mesarch data accept ${serviceId} ${index}`;
}

function holdMessage(state: State, service: Service, writer: Writer): string {
  const { serviceId: id, index, host, set } = writer;
  if (!isVerified(state, writer)) {
    if (set.verifiedIn === UNCONFIRMED_SUCCESSOR) return confirmationAdvice(writer);
    return `${doubtAbout(host)}. It waits for the report of its copy. To start on ${host} without that, run mesarch data accept ${id} ${index}`;
  }
  const awaitedOn = awaitedOrphan(state, writer)?.record.launch.host;
  if (awaitedOn !== undefined)
    return `its earlier instance on ${awaitedOn} must end first. If that host is lost, run mesarch agent gone ${awaitedOn}`;
  if (isTransferring(writer)) return `it is being ${isMove(set.transfer!) ? "moved" : "recovered"}: ${transferView(set.transfer!).message}`;
  const advice = recoveryAdvice(service, writer) ?? "Its copy has not reported a snapshot";
  return `${host} was declared gone. ${advice}. To start empty instead, run mesarch data wipe ${id} ${index}`;
}

function copyViews(state: State, service: Service, volume: VolumeRecord): CopyView[] {
  const { app } = currentVersion(service);
  const copies = [...(volume.set?.copies ?? [])].sort(byNewest);
  if (copies.length === 0) {
    const progress = state.copies.watches.get(volume.token)?.progress;
    return wantsCopy(app) ? [{ host: undefined, state: "missing", takenAt: undefined, progress, problem: whyNoCopy(state, service, volume) }] : [];
  }
  return copies.map((copy) => {
    const snapshot = newestOf(copy);
    const takenAt = snapshot === undefined ? undefined : timeOf(snapshot, volume.set, copy);
    const isOld = state.now >= (oldAt(state, volume as Writer, copy) ?? 0);
    const shown = takenAt === undefined ? "missing" : isOld ? "old" : "current";
    const problem = shown === "current" ? copy.problem?.message : whyBehind(state, volume as Writer, copy);
    const image = imageViewOf(state, service, volume, copy);
    return { host: copy.host, state: shown, takenAt, progress: state.copies.watches.get(copy.token)?.progress, problem, ...(image && { image }) };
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
    return isRunning ? `the agent on ${host} is too old for copies. Upgrade it, and run mesarch service restart ${serviceId}` : undefined;
  }
  if (isWriterAway(state, volume)) return `${host} is out of contact`;
  if (isWriter(volume) && !isVerified(state, volume)) return confirmationAdvice(volume);
  const { waiting, creationFailure } = state.copies.watches.get(volume.token) ?? {};
  const reason = briefReason(state.tracker, waiting?.taskId ?? "");
  if (reason === undefined || state.now < waiting!.since + SEARCH_MS) return creationFailure;
  const avoided = [...state.copies.unsupported.values()].filter(({ until }) => until > state.now).slice(0, MAX_NAMED_HOSTS);
  const causes = [reason.message, ...avoided.map((each) => each.reason).filter((each) => !reason.message.includes(each))];
  return `no other host can take a copy: ${causes.join("; ")}. Add a host with enough disk that meets the constraints`;
}

function whyBehind(state: State, writer: Writer, copy: CopyRecord): string | undefined {
  if (isWriterAway(state, writer)) return `${writer.host} is ${writer.set.isGone === true ? "gone" : "out of contact"}`;
  if (!isVerified(state, writer)) return confirmationAdvice(writer);
  if (isCopyAway(state, copy)) return `${copy.host} is out of contact; the copy is replaced after ten minutes`;
  if (copy.task === undefined && state.roster.stateOf(copy.agentId) !== "active")
    return `${copy.host} is drained; the copy is replaced after ten minutes`;
  return writer.isImporting === true ? "it is paused for an import" : (slotWaitOf(writer.host, copy) ?? copy.problem?.message);
}

function snapshotViews(state: State, service: Service, volume: VolumeRecord): SnapshotView[] {
  const listed = (host: string, { snapshots, replaced = [] }: Reported): SnapshotView[] =>
    snapshots.map((id) => ({ id, takenAt: timeOf(id, volume.set), host, kind: replaced.includes(id) ? "replaced" : "history" }));
  const own = volume.set === undefined || volume.set.isGone === true ? [] : listed(volume.host, volume.set);
  const copied = volume.set?.copies.flatMap((copy) => listed(copy.host, copy)) ?? [];
  const diverged = divergedOf(state, service, volume.index).flatMap(({ host, set }) =>
    listed(host, set).map((each): SnapshotView => (each.id === newestOf(set) ? { ...each, kind: "diverged" } : each)),
  );
  return [...own, ...copied, ...diverged].sort((a, b) => compareSnapshots(a.id, b.id));
}
