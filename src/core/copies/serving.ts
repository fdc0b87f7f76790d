/** Decides what a set gives to another agent, and what that agent accepts (21.1, 21.3, 21.4). */
import type { FetchAnswer, FetchRequest } from "../interfaces/copy-transport.ts";
import { compareSnapshots, generationOf, latestOf, type SetAddress, type SnapshotId } from "../model/volumes/copy-tasks.ts";
import { requireWriter } from "./admission.ts";
import { requireReached, requireTaken, unrecordedOf } from "./rollback.ts";
import { type Follower, historyOf, MAX_FOLLOWERS, outdated, type Refusal, type SetRecord, type VolumeSet } from "./set-record.ts";

export type Service =
  | Refusal
  /** Both take a new snapshot. After `handover` the set is a copy. */
  | { readonly kind: "round" | "handover" }
  | { readonly kind: "existing"; readonly snapshot: SnapshotId };

/** `isInUse` is true while a task has the set's volumes. The caller has compared the ownership. */
export function serviceFor(set: VolumeSet, request: FetchRequest, isInUse: boolean): Service {
  const { state } = set;
  const existing = (snapshot: SnapshotId | undefined): Service =>
    snapshot !== undefined && historyOf(set).includes(snapshot)
      ? { kind: "existing", snapshot }
      : outdated(`the snapshot ${snapshot} no longer exists`);
  if (request.purpose === "seed") {
    return state.lineage === request.lineage ? existing(request.snapshot) : outdated("the volumes hold other data than expected");
  }
  const isRepeated = request.purpose === "handover" && state.role === "copy" && state.handedOver !== undefined;
  const refusal = requireWriter(isRepeated ? { ...state, role: "writer" } : state, request);
  if (refusal !== undefined) return refusal;
  if (isRepeated) return existing(state.handedOver);
  const rollback = requireReached(set, request.reached) ?? requireTaken(set, followerId(request.target), request.snapshots);
  if (rollback !== undefined) return rollback;
  if (request.purpose === "handover") return isInUse ? outdated("a task still uses the volumes") : { kind: "handover" };
  // The framework would conclude from a snapshot that no other copy renews the lease (21.6).
  return (request.leaseSerial ?? Infinity) < (state.leaseSerial ?? 0) ? outdated("a newer copy has replaced this one") : { kind: "round" };
}

/** Returns the newest snapshot that both sides have, unless the target needs everything. */
export function parentFor(set: VolumeSet, { snapshots, needsAll = false }: Pick<FetchRequest, "snapshots" | "needsAll">): SnapshotId | undefined {
  const theirs = new Set(needsAll ? [] : snapshots);
  return historyOf(set).findLast((id) => theirs.has(id));
}

/** The record of a writer that offers `snapshot` to a copy. `set` may have that snapshot already. */
export function afterRound(set: VolumeSet, request: FetchRequest, snapshot: SnapshotId, parent: SnapshotId | undefined): SetRecord {
  const { state } = set;
  const unrecorded = latestOf([state.unrecorded, unrecordedOf({ ...set, snapshots: set.snapshots.filter((id) => id !== snapshot) })]);
  const snapshots = parent === undefined ? [snapshot] : [parent, snapshot];
  const follower: Follower = { id: followerId(request.target), snapshots, ...(request.caller !== undefined && { principal: request.caller }) };
  const followers = [...(state.followers ?? []).filter(({ id }) => id !== follower.id), follower].slice(-MAX_FOLLOWERS);
  return { ...state, ...(unrecorded !== undefined && { unrecorded }), followers, leaseSerial: request.leaseSerial ?? state.leaseSerial };
}

export function followerId({ agentId, volumeId }: SetAddress): string {
  return `${agentId}/${volumeId}`;
}

/** The target's own check of an answer without a problem. */
export function checkOffer(request: FetchRequest, { set, snapshot }: FetchAnswer): Refusal | undefined {
  if (set === undefined || snapshot === undefined || set.state.lineage !== request.lineage) return outdated("it offered other data than expected");
  const isExpected =
    request.purpose === "seed"
      ? snapshot === request.snapshot
      : set.state.generation === request.generation &&
        generationOf(snapshot) === request.generation &&
        request.snapshots.every((id) => compareSnapshots(id, snapshot) <= 0);
  return isExpected ? undefined : outdated(`it offered the unexpected snapshot ${snapshot}`);
}
