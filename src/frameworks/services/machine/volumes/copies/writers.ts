/** Gives an instance its `write` instruction (21.2), and applies what its agent reports. */
import { reportIn } from "../../../../../core/model/volumes/copy-labels.ts";
import { type CopyInstruction, type CopyReport, latestOf, snapshotId } from "../../../../../core/model/volumes/copy-tasks.ts";
import { TaskState, type TaskStatus } from "../../../../../sdk/index.ts";
import { sameContent } from "../../../../../util/base/same-content.ts";
import { defaultSizedVolumes } from "../../../definitions/default-sizes.ts";
import { leaseSecondsOf, needsSnapshots } from "../../../definitions/durability.ts";
import type { Instance } from "../../instances/instance-state.ts";
import { currentLineage } from "../../instances/task-ids.ts";
import type { VolumeRecord } from "../../records.ts";
import { currentVersion, type Service, type State } from "../../state.ts";
import { type Destruction, mayDestroy } from "../destruction.ts";
import { isHeld } from "../losses.ts";
import { retireCopies, saveVolume } from "../volumes.ts";
import { isWriter } from "./copy-state.ts";
import { compareWithDisk } from "../inventory/inventory.ts";
import { lostSince } from "./promotion.ts";
import { noteRollback, reachedBy } from "./rollbacks.ts";
import { forgetSeed, seedOf, sourceOf } from "./seeds.ts";
import type { SetRecord, Transfer, Writer } from "./set-records.ts";
import { forgetCopy, updateSet } from "./set-updates.ts";
import { isTransferring, isVerified, numberAfter, setNameOf } from "./sets.ts";
import { endTransfer } from "./transfer-log.ts";

const NO_HISTORY = { hourly: 0, daily: 0 } as const;

export interface WriterLaunch {
  /** To be stored before the launch. */
  readonly volume: VolumeRecord;
  readonly instruction?: CopyInstruction & { readonly action: "write" };
}

/** It changes nothing. The current definition decides how the set is used, because most of `durability` changes without a restart. */
export function writerLaunch(state: State, { service, record: { taskId, runVersion } }: Instance, volume: VolumeRecord): WriterLaunch {
  const { app } = currentVersion(service);
  // A rollback restarts no instance of the version that it returns to, so such an instance needs its set already.
  const needsSet = needsSnapshots(app) || needsSnapshots(service.versions.get(runVersion)!.app);
  const seed = volume.index === 0 ? seedOf(state, service) : undefined;
  if (volume.isUnused === true || (volume.set === undefined && seed === undefined && !needsSet)) return { volume };
  const set = volume.set ?? { ...newSet(state, volume), transfer: seed && { ...service.record.seed!.transfer, toHost: volume.host } };
  const { lineage, generation, from } = set;
  const transfer =
    seed && set.transfer ? { ...set.transfer, lost: lostSince(state, seed.snapshot, sourceOf(state, service)?.set) } : closeLoss(state, set.transfer);
  const leaseSeconds = leaseSecondsOf(app);
  const dissolve = (!needsSet && set.copies.length === 0 && from === undefined && seed === undefined) || undefined;
  const grows = defaultSizedVolumes(app).size > 0;
  return {
    volume: { ...volume, set: { ...set, ...(dissolve && { reached: undefined }), transfer, launch: { taskId, leaseSeconds, dissolves: dissolve } } },
    instruction: {
      action: "write",
      lineage,
      generation,
      name: setNameOf(volume, isHeld(service, volume.index)),
      from,
      reached: dissolve ? undefined : reachedBy(set),
      seed,
      leaseSeconds,
      dissolve,
      grows,
      keep: app.durability?.keep ?? NO_HISTORY,
    },
  };
}

function closeLoss(state: State, transfer: Transfer | undefined): Transfer | undefined {
  if (transfer?.isLossOpen !== true) return transfer;
  return { ...transfer, isLossOpen: undefined, lost: { from: transfer.lost!.from, until: state.now } };
}

export function isRecovered({ set }: VolumeRecord): boolean {
  const { stage, reason } = set?.transfer ?? {};
  return stage === "starting" && reason !== "move" && reason !== "drain";
}

export function applyWriterStatus(state: State, { service, record }: Instance, status: TaskStatus): void {
  const writer = service.volumes.get(record.index);
  if (!isWriter(writer) || writer.set.launch?.taskId !== record.taskId) return;
  const report = reportIn(status);
  const isRunning = status.state === TaskState.TASK_RUNNING;
  const isPlain = isRunning && (report === undefined ? writer.set.address === undefined : report.state === undefined);
  const destruction = { reason: "dissolved", isWriterPlain: isPlain } as const;
  if (writer.set.launch.dissolves === true && mayDestroy(destruction)) return forgetSet(state, service, writer, destruction);
  if (isPlain && writer.set.transfer?.reason === "seed" && writer.set.transfer.stage === "starting") {
    forgetSeed(state, service);
    return void endTransfer(state, writer, "failed", `the agent on ${writer.host} cannot fetch snapshots, so the instance has started empty`);
  }
  if (report === undefined) return;
  state.copies.watch(writer.token).progress = report.progress;
  const isOurs = report.state?.lineage === writer.set.lineage;
  const hasBegun = isOurs && report.state.role === "writer" && report.state.generation === writer.set.generation;
  const { snapshots, replaced } = isOurs ? report : writer.set;
  const reached = writer.set.launch.dissolves ? undefined : latestOf([writer.set.reached, snapshotId(writer.set.generation, 0)]);
  const changes = {
    snapshots,
    replaced,
    problem: report.problem,
    wait: report.wait,
    ...(hasBegun && { address: report.address, from: undefined, reached }),
  };
  if (!sameContent({ ...writer.set, ...changes }, writer.set)) updateSet(state, writer, changes);
  if (hasBegun && record.index === 0) forgetSeed(state, service);
}

/** Copies that were added since the dissolving launch have no set to follow. One that an inventory has found stays for the next inventory. */
function forgetSet(state: State, service: Service, dissolved: Writer, destruction: Destruction): void {
  let writer = dissolved;
  for (const copy of dissolved.set.copies) {
    if (copy.outdatesDefinition === true) writer = forgetCopy(state, writer, copy);
  }
  retireCopies(state, writer, destruction);
  saveVolume(state, service, { ...writer, set: undefined });
}

/** Call it when the instance has failed, and is forgotten. */
export function reviewRefusal(state: State, { service, record }: Instance, status: TaskStatus | undefined): void {
  const [writer, report] = [service.volumes.get(record.index), reportIn(status)];
  if (!isWriter(writer) || writer.set.launch?.taskId !== record.taskId || report === undefined || status!.state !== TaskState.TASK_FAILED) return;
  if (report.problem?.isRolledBack === true) return noteRollback(state, writer);
  if (isTransferring(writer)) return;
  const { transfer } = writer.set;
  if (service.record.seed !== undefined && transfer?.stage === "starting" && report.problem !== undefined && report.problem.code !== "unreachable") {
    // The next launch gets the newest snapshot again, unless the request has named one.
    const mayRetry = service.record.seed.newestOf !== undefined && report.problem.code !== "unsupported";
    return void (mayRetry || endTransfer(state, writer, "failed", report.problem.message));
  }
  if (report.state?.lineage === writer.set.lineage && report.state.generation <= writer.set.generation) repairRefusal(state, writer, report);
  else if (report.state !== undefined) compareWithDisk(state, writer, report.state);
  else if (report.problem?.code === "outdated") noteMissingSet(state, writer);
}

/** Volumes that had snapshots and now have no set are in an earlier state. Once the owner has chosen that state, they are converted again. */
function noteMissingSet(state: State, writer: Writer): void {
  const { generation, acceptedIn, rolledBackIn, from, snapshots } = writer.set;
  const hadSet = snapshots.length > 0 || rolledBackIn !== undefined;
  if (acceptedIn === generation) updateSet(state, writer, { from: undefined, address: undefined, snapshots: [] });
  else if (from !== undefined && hadSet) noteRollback(state, writer);
}

/** In these cases the agent would refuse every launch. */
function repairRefusal(state: State, writer: Writer, { state: found, snapshots }: CopyReport): void {
  const { generation, from = "latest", transfer } = writer.set;
  if (!isVerified(state, writer)) return;
  // The generation had begun on this set, but a restore of etcd or release 0.6.0 has left no `reached`.
  const hasLostGeneration = found!.generation < generation && found!.role !== "writer" && writer.set.from === undefined;
  if (hasLostGeneration) return noteRollback(state, writer);
  // The owner has chosen a state in which the set was an empty copy, so the other choice is offered again.
  const isEmptyCopy = found!.role === "copy" && snapshots.length === 0;
  if (isEmptyCopy && writer.set.rolledBackIn !== undefined && writer.set.copies.some((copy) => copy.snapshots.length > 0))
    return noteRollback(state, writer);
  // A handover had taken effect when etcd was backed up or a removal interrupted it.
  const isHandedOver = found!.generation === generation && found!.role === "copy";
  const lacksSnapshot = found!.generation < generation && from !== "latest" && !snapshots.includes(from);
  if (!isHandedOver && !lacksSnapshot) return;
  const raised = updateSet(state, writer, { generation: numberAfter(state, generation), from: "latest" });
  if (lacksSnapshot && transfer?.stage === "starting") {
    endTransfer(state, raised, "failed", `${writer.host} no longer has the snapshot ${from}, so the instance continues with its newest data`);
  }
}

/** An inventory orders the lineages of an index by their generations, so the new one exceeds the kept ones, regardless of the clock. */
function newSet(state: State, { serviceId, index }: VolumeRecord): SetRecord {
  const kept = Array.from(state.volumes.removalsById.get(serviceId), ({ volumes }) => volumes.get(index)?.set?.generation ?? 0);
  return {
    lineage: state.newId(),
    generation: numberAfter(state, Math.max(0, ...kept)),
    copies: [],
    snapshots: [],
    verifiedIn: currentLineage(state),
  };
}
