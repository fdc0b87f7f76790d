/** The commands that move and recover an instance, and that free a copy. Each throws `MesarchError` before it changes anything. The caller checks permissions. */
import type { SnapshotId } from "../../../../core/model/volumes/copy-tasks.ts";
import { MesarchError } from "../../../../sdk/index.ts";
import type { MoveRequest, RecoverRequest, TransferView } from "../../copy-views.ts";
import { wantsCopy } from "../../definitions/durability.ts";
import { stagingAppOf } from "../../definitions/staging.ts";
import type { ChangeOptions } from "../../views.ts";
import { change } from "../changes/commit.ts";
import { rollbackOf } from "../volumes/copies/rollbacks.ts";
import { liveService } from "./commands.ts";
import { currentVersion, type Service, type State } from "../state.ts";
import { isWriter } from "../volumes/copies/copy-state.ts";
import { requireInventory } from "../volumes/inventory/gate.ts";
import { divergedOf, recoveryStep, transferView } from "../volumes/index-views.ts";
import { lostSince } from "../volumes/copies/promotion.ts";
import { pinSeed } from "../volumes/copies/seeds.ts";
import type { CopyRecord, Transfer, Writer } from "../volumes/copies/set-records.ts";
import { REQUESTED } from "../volumes/destruction.ts";
import { destroyCopy } from "../volumes/copies/set-updates.ts";
import {
  addressOf,
  byNewest,
  isAgentAway,
  isCopyAvailable,
  isCopyAway,
  isTransferring,
  isGood,
  isSound,
  isWriterAway,
  newestOf,
  volumeOf,
} from "../volumes/copies/sets.ts";
import { beginTransfer, endTransfer, recordTransferEvent } from "../volumes/copies/transfer-log.ts";
import { forgetWaiting } from "../volumes/copies/transfers.ts";
import { MAX_RECORDED_COPIES } from "../volumes/copies/upkeep.ts";
import { absenceOf } from "../instances/failed-disks.ts";

/** Each failed move to a new host can leave a copy behind until a good one is known. */
const MAX_COPIES = 3;

type Course = Pick<Transfer, "reason" | "stage" | "toHost" | "toAgentId" | "from" | "lost">;

export function move(state: State, id: string, { index, requestId, to }: MoveRequest, { author, dryRun }: ChangeOptions): TransferView {
  const service = liveService(state, id);
  const writer = writerAt(service, index);
  const earlier = transferWithId(writer, requestId);
  if (earlier !== undefined) return transferView(earlier);
  checkIdle(state, writer);
  const name = `instance ${index} of ${id}`;
  if (!wantsCopy(currentVersion(service).app)) throw noCopy(id);
  if (isWriterAway(state, writer)) {
    throw conflict(`${name} cannot move, because ${absenceOf(state, writer)}`, `Wait for that host, or ${recoveryStep(writer)}`);
  }
  if (writer.set.isRolledBack === true) throw conflict(`${name} cannot move, because ${rollbackOf(writer)}`, `See mesarch service status ${id}.`);
  if (writer.set.from !== undefined || writer.set.address === undefined) {
    throw conflict(`${name} has not started with snapshots on ${writer.host}`, `See mesarch data copies ${id}.`);
  }
  const transfer = newTransfer(state, writer, requestId, author, moveCourse(state, writer, to));
  if (dryRun !== true) beginTransfer(state, writer, transfer);
  return transferView(transfer);
}

export function recover(state: State, id: string, request: RecoverRequest, options: ChangeOptions): TransferView {
  const service = liveService(state, id);
  if (request.as !== undefined) return recoverAs(state, service, request, request.as, options);
  let writer = writerAt(service, request.index);
  const earlier = transferWithId(writer, request.requestId);
  if (earlier !== undefined) return transferView(earlier);
  const isAway = isWriterAway(state, writer);
  // A recovery from the loss of a host takes the place of any other transfer, except a handover, which may be about to finish.
  const supersedes = isAway && isTransferring(writer) && writer.set.transfer!.stage !== "handover";
  checkIdle(state, writer, supersedes);
  const course = recoveryCourse(state, writer, request, isAway);
  const transfer = newTransfer(state, writer, request.requestId, options.author, course);
  if (request.isPreview === true || options.dryRun === true) return transferView(transfer);
  if (isAway && writer.set.isGone !== true && request.isHostOff !== true) {
    throw conflict(
      `${absenceOf(state, writer)}, so instance ${writer.index} of ${id} may still be running there`,
      "Switch that host off, and repeat the request with the statement that it is off.",
    );
  }
  if (supersedes) writer = endTransfer(state, writer, "failed", "a recovery has taken its place");
  beginTransfer(state, writer, transfer);
  if (transfer.stage === "stopping") forgetWaiting(state, service, writer);
  return transferView(transfer);
}

/** Destroys a copy that is kept beside a current one. */
export function purgeCopy(state: State, id: string, index: number, host: string): void {
  const service = liveService(state, id);
  const writer = writerAt(service, index);
  checkIdle(state, writer);
  const copy = writer.set.copies.find((each) => each.host === host || each.agentId === host);
  const remedy = `See mesarch data copies ${id}.`;
  if (copy === undefined) throw new MesarchError("not_found", `instance ${index} of ${id} has no copy on ${host.slice(0, 256)}`, { remedy });
  if (copy.isUnlisted === true && isAgentAway(state, copy.agentId)) {
    throw conflict(`${copy.host} has not reported since etcd was restored, so it may have newer data`, "Wait for that host.");
  }
  const hasOther = !wantsCopy(currentVersion(service).app) || writer.set.copies.some((other) => other !== copy && isGood(state, writer, other));
  const blocksStandIn = writer.set.copies.length >= MAX_RECORDED_COPIES;
  if (!(hasOther || blocksStandIn) || !isSound(state, service, writer)) {
    throw conflict(`the copy on ${copy.host} is still needed, because the instance or its other copy is out of service`, remedy);
  }
  recordTransferEvent(state, destroyCopy(state, writer, copy, REQUESTED), `the copy on ${copy.host} was purged`);
}

function moveCourse(state: State, writer: Writer, to: string | undefined): Course {
  const isNamed = ({ host, agentId }: Pick<CopyRecord, "host" | "agentId">): boolean => to === host || to === agentId;
  if (isNamed(writer)) throw conflict(`the instance is on ${writer.host} already`, "Name another host.");
  const { copies } = writer.set;
  const present = copies.filter((each) => isCopyAvailable(state, each));
  const [copy] = copies.filter((each) => (to === undefined ? isCopyAvailable(state, each) : isNamed(each))).sort(byNewest);
  if (copy !== undefined) {
    if (!isCopyAvailable(state, copy)) throw unavailable(copy);
    return { reason: "move", stage: copy.isConfirmed ? "reserving" : "copying", toHost: copy.host, toAgentId: copy.agentId };
  }
  if (to === undefined)
    throw conflict("the instance has no copy on a host that can take it", `Name a host, or see mesarch data copies ${writer.serviceId}.`);
  const agent = state.roster.find(to);
  if (agent === undefined)
    throw new MesarchError("not_found", `there is no agent ${JSON.stringify(to.slice(0, 256))}`, { remedy: "See mesarch agent list." });
  const host = agent.hostname ?? to;
  if (agent.state !== "active") throw unavailable({ host });
  if (present.length >= MAX_COPIES || copies.length >= MAX_RECORDED_COPIES)
    throw conflict(
      `the instance has ${copies.length} copies already`,
      `Move it to one of them, or free one; see mesarch service status ${writer.serviceId}.`,
    );
  return { reason: "move", stage: "copying", toHost: host, toAgentId: agent.agentId };
}

function recoveryCourse(state: State, writer: Writer, { from, isHostOff }: RecoverRequest, isAway: boolean): Course {
  const holders = writer.set.copies.filter(({ snapshots }) => (from === undefined ? snapshots.length > 0 : snapshots.includes(from))).sort(byNewest);
  const copy = holders.find((each) => isCopyAvailable(state, each)) ?? holders[0];
  const snapshot = from ?? (copy && newestOf(copy));
  const isDeclared = isAway || writer.set.isRolledBack === true || (isHostOff === true && copy !== undefined);
  if (!isDeclared && snapshot !== undefined && writer.set.snapshots.includes(snapshot)) {
    return { reason: "rewind", stage: "stopping", toHost: writer.host, from: snapshot, lost: lostSince(state, snapshot, writer.set) };
  }
  if (copy === undefined) throw noSnapshot(state, writer, from);
  if (!isCopyAvailable(state, copy)) throw unavailable(copy);
  if (!isDeclared && writer.set.from !== undefined) {
    throw conflict(`the instance has not started on ${writer.host} yet`, "Wait for that, or name a snapshot on that host.");
  }
  const places = { stage: "reserving", toHost: copy.host, toAgentId: copy.agentId, lost: lostSince(state, snapshot!, writer.set) } as const;
  return isDeclared ? { ...places, reason: "declared", from } : { ...places, reason: "rewind", from: snapshot };
}

function recoverAs(
  state: State,
  service: Service,
  { index, requestId, from, isPreview }: RecoverRequest,
  id: string,
  options: ChangeOptions,
): TransferView {
  const { owner } = service.record;
  const existing = state.services.get(id);
  const created = existing?.volumes.get(0);
  const earlier = (isWriter(created) ? transferWithId(created, requestId) : undefined) ?? existing?.record.seed?.transfer;
  if (earlier?.id === requestId && existing!.record.owner.principal === owner.principal) return transferView(earlier);
  if (state.tree.has(id)) throw conflict(`${id} already exists`, "Use another id.");
  const writer = service.volumes.get(index);
  requireInventory(state, writer);
  const copies = isWriter(writer) ? writer.set.copies.filter((copy) => !isCopyAway(state, copy)).sort(byNewest) : [];
  const writers = [...(isWriter(writer) && !isWriterAway(state, writer) ? [writer] : []), ...divergedOf(state, service, index)];
  const sources = [
    ...copies.map((copy) => ({ volume: volumeOf(writer!, copy), ...copy, lineage: writer!.set!.lineage, newestOf: copy.token })),
    ...writers.map((volume) => ({ volume, ...volume.set, newestOf: undefined })),
  ];
  const usable = sources.filter(({ address, snapshots }) => address !== undefined && snapshots.length > 0);
  const source = usable.find(({ snapshots, volume }) => (from === undefined ? volume.serviceId === service.record.id : snapshots.includes(from)));
  if (source === undefined) throw noSnapshot(state, writerAt(service, index), from);
  const snapshot: SnapshotId = from ?? newestOf(source)!;
  const transfer = newTransfer(state, source.volume, requestId, options.author, { reason: "seed", stage: "starting", toHost: undefined });
  const seed = {
    source: addressOf(source.volume, source.address!),
    lineage: source.lineage,
    snapshot,
    newestOf: from === undefined ? source.newestOf : undefined,
    transfer: { ...transfer, lost: lostSince(state, snapshot, writer?.set) },
  };
  const edit = { id, app: stagingAppOf(currentVersion(service).app, id), seed };
  change(state, { edits: [edit], owner }, { ...options, dryRun: isPreview === true || options.dryRun });
  if (state.services.has(id)) pinSeed(state, state.services.get(id)!);
  return transferView(seed.transfer);
}

function newTransfer({ now }: State, { host }: Pick<Writer, "host">, id: string, author: string | undefined, course: Course): Transfer {
  return { id, fromHost: host, startedAt: now, since: now, author, ...course };
}

function transferWithId({ set: { transfer, earlierTransfers = [] } }: Writer, id: string): Transfer | undefined {
  return [transfer, ...earlierTransfers].find((each) => each?.id === id);
}

function writerAt(service: Service, index: number): Writer {
  const { id, volumesFrom } = currentVersion(service).app;
  if (volumesFrom !== undefined) throw conflict(`${id} shares the volumes of ${volumesFrom}`, `Repeat the request for ${volumesFrom}.`);
  const volume = service.volumes.get(index);
  if (volume === undefined) throw new MesarchError("not_found", `${id} has no volume for instance ${index}`);
  if (!isWriter(volume)) throw noCopy(id);
  return volume;
}

function checkIdle(state: State, writer: Writer, supersedes: boolean = false): void {
  const { serviceId: id, index } = writer;
  requireInventory(state, writer);
  if (writer.isImporting === true)
    throw conflict(`instance ${index} of ${id} is stopped for an import`, `Finish it with mesarch data accept ${id} ${index}.`);
  if (isTransferring(writer) && !supersedes)
    throw conflict(`instance ${index} of ${id} is being moved or recovered`, `See mesarch data copies ${id}.`);
}

function noSnapshot(state: State, writer: Writer, from: string | undefined): MesarchError {
  const { serviceId: id, index } = writer;
  if (divergedOf(state, state.services.get(id)!, index).some(({ set }) => set.snapshots.includes(from ?? ""))) {
    return conflict(
      `the snapshot ${from} belongs to a volume that a recovery has replaced`,
      "Recover it as a new service, or use mesarch data restore kept.",
    );
  }
  const what = from === undefined ? "snapshot" : `snapshot ${JSON.stringify(from.slice(0, 100))}`;
  return new MesarchError("not_found", `instance ${index} of ${id} has no ${what} on a host that is in contact`, {
    remedy: `See mesarch data copies ${id}.`,
  });
}

function noCopy(id: string): MesarchError {
  return conflict(`the volumes of ${id} have no copy`, "Add durability to its definition, and wait for the first copy.");
}

function unavailable({ host }: Pick<CopyRecord, "host">): MesarchError {
  return conflict(`${host} is out of contact, deactivated or being drained`, "Wait until it is active again.");
}

function conflict(message: string, remedy: string): MesarchError {
  return new MesarchError("conflict", message, { remedy });
}
