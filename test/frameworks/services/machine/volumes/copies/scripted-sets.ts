/** The volume sets of scripted agents. The decisions are the agents' own, from `src/core/copies`. The data of a set is a number. */
import { admitReceiver, admitSeal, admitWrite } from "../../../../../../src/core/copies/admission.ts";
import { beforeReceiving, replacedAfterRollback, surplusOf, withReplaced } from "../../../../../../src/core/copies/retention.ts";
import { positionOf } from "../../../../../../src/core/copies/rollback.ts";
import { afterRound, checkOffer, parentFor, serviceFor } from "../../../../../../src/core/copies/serving.ts";
import {
  ancestryAfter,
  ancestryOf,
  historyOf,
  nextSnapshotId,
  outdated,
  type SetRecord,
  stateOf,
} from "../../../../../../src/core/copies/set-record.ts";
import type { CopyProblem } from "../../../../../../src/core/model/volumes/copy-tasks.ts";

export interface ScriptedSet {
  state?: SetRecord;
  /** The live files. */
  writes: number;
  /** The data of each snapshot, oldest first. */
  readonly snapshots: Map<string, number>;
}

/** The set as an agent stores it. Undefined for plain volumes. */
export function storedSet({ state, snapshots }: ScriptedSet, id: string = "") {
  return state && { key: { role: "*", id }, state, snapshots: [...snapshots.keys()], hasLiveFiles: state.role === "writer" };
}

/** `seeded` returns the data of the instruction's seed. */
export function beginWriting(set: ScriptedSet, instruction, wall: number, seeded: () => number | undefined): CopyProblem | undefined {
  const { lineage, generation, name, keep, dissolve } = instruction;
  const admission = admitWrite(storedSet(set), instruction, set.state === undefined && set.writes > 0);
  const writer = { lineage, generation, role: "writer", name, keep } as const;
  if (admission.kind === "refuse") return admission.problem;
  if (admission.kind === "seed") {
    const data = seeded();
    if (data === undefined) return outdated("the snapshot no longer exists").problem;
    set.writes = data;
  }
  if (admission.kind === "restore") {
    const state = set.state!;
    const newest = state.role === "writer" ? takeSnapshot(set, wall) : historyOf(storedSet(set)!).at(-1)!;
    const replaced = newest === admission.snapshot ? state.replaced : withReplaced(state.replaced, newest);
    set.writes = set.snapshots.get(admission.snapshot)!;
    set.state = { ...writer, replaced, began: admission.snapshot, ancestry: ancestryAfter(state, generation, admission.snapshot) };
  } else if (admission.kind === "raise") {
    set.state = {
      ...set.state,
      ...writer,
      began: undefined,
      leaseSerial: undefined,
      ancestry: ancestryAfter(set.state!, generation, positionOf(storedSet(set)!)),
    };
  } else set.state = { ...set.state, ...writer };
  prune(set, wall);
  if (dissolve === true) {
    set.state = undefined;
    set.snapshots.clear();
  }
  return undefined;
}

export function becomeCopy(set: ScriptedSet, instruction): CopyProblem | undefined {
  const refusal = admitReceiver(storedSet(set), instruction);
  if (refusal !== undefined) return refusal.problem;
  const { lineage, generation, name = set.state?.name, keep = set.state?.keep } = instruction;
  const handedOver = set.state?.generation === generation ? set.state.handedOver : undefined;
  const replaced = set.state && replacedAfterRollback(storedSet(set)!, instruction.rolledBackIn);
  set.state = { ...set.state, lineage, generation, role: "copy", name, keep, handedOver, replaced };
  return undefined;
}

export function seal(set: ScriptedSet, instruction, wall: number): CopyProblem | undefined {
  const refusal = admitSeal(storedSet(set), instruction);
  if (refusal !== undefined) return refusal.problem;
  if (set.state!.role === "writer") takeSnapshot(set, wall);
  set.state = { ...set.state!, role: "sealed", followers: undefined, handedOver: undefined };
  return undefined;
}

/** The source's half of a round or a handover. Returns the snapshot that it offers. */
export function offer(source: ScriptedSet, request, isInUse: boolean, wall: number): string | CopyProblem {
  const stored = storedSet(source);
  if (stored === undefined) return outdated("it has no such volumes with snapshots").problem;
  const service = serviceFor(stored, request, isInUse);
  if (service.kind === "refuse") return service.problem;
  if (service.kind === "existing") return service.snapshot;
  const snapshot = takeSnapshot(source, wall, request.snapshots);
  if (service.kind === "handover") {
    source.state = {
      ...stored.state,
      role: "copy",
      handedOver: snapshot,
      followers: undefined,
      began: undefined,
      ancestry: ancestryOf(stored.state),
    };
  } else {
    source.state = afterRound(stored, request, snapshot, parentFor(stored, request));
    prune(source, wall);
  }
  return snapshot;
}

/** The target's half. */
export function receive(target: ScriptedSet, source: ScriptedSet, request, snapshot: string, wall: number): CopyProblem | undefined {
  const state = source.state!;
  const set = { state: stateOf(state), snapshots: historyOf(storedSet(source)!), began: state.began, ancestry: ancestryOf(state) };
  const refusal = checkOffer(request, { set, snapshot });
  if (refusal !== undefined) return refusal.problem;
  target.state = { ...beforeReceiving(storedSet(target)!, set), source: { ...request.source, state: set.state, snapshots: set.snapshots } };
  target.snapshots.set(snapshot, source.snapshots.get(snapshot)!);
  if (request.purpose === "round") prune(target, wall);
  return undefined;
}

function takeSnapshot(set: ScriptedSet, wall: number, others: readonly string[] = []): string {
  const id = nextSnapshotId(storedSet(set)!, wall, others);
  set.snapshots.set(id, set.writes);
  return id;
}

function prune(set: ScriptedSet, wall: number): void {
  for (const id of surplusOf(storedSet(set)!, wall)) set.snapshots.delete(id);
}
