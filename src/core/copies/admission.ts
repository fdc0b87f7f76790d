/** Compares the instruction of a task with the set that it names (21.2, 21.3, 21.5, 21.8). */
import type { SetState, SnapshotId, WriteInstruction } from "../model/volumes/copy-tasks.ts";
import { requireReached } from "./rollback.ts";
import { historyOf, outdated, type Refusal, type VolumeSet } from "./set-record.ts";

type Expected = Pick<SetState, "lineage" | "generation"> & { readonly reached?: SnapshotId | undefined };

export type WriteAdmission =
  | Refusal
  /** `raise` stores the new generation of a writer that keeps its live files. */
  | { readonly kind: "convert" | "seed" | "start" | "raise" }
  | { readonly kind: "restore"; readonly snapshot: SnapshotId };

/** @param hasPlainFiles whether volumes without a set have files. After a restore of etcd, the framework may request their seed again. */
export function admitWrite(
  set: VolumeSet | undefined,
  instruction: Expected & Pick<WriteInstruction, "from" | "seed">,
  hasPlainFiles: boolean = false,
): WriteAdmission {
  const { generation, from, seed } = instruction;
  const refusal = (set && contradiction(set.state, instruction)) ?? requireReached(set, instruction.reached);
  if (refusal !== undefined) return refusal;
  if (set === undefined || (set.state.isSeeding === true && set.state.lineage === instruction.lineage)) {
    if (from !== undefined) return outdated("the volumes have no snapshots to start from");
    if (seed !== undefined && !hasPlainFiles) return { kind: "seed" };
    return set === undefined ? { kind: "convert" } : outdated("the volumes have not received their data yet");
  }
  const { state } = set;
  if (state.role === "writer") {
    if (state.generation === generation) return { kind: "start" };
    if (from === undefined || from === "latest") return { kind: "raise" };
  } else if (state.generation === generation || from === undefined) return notWriter(state);
  const history = historyOf(set);
  const snapshot = from === "latest" ? history.at(-1) : history.find((id) => id === from);
  if (snapshot !== undefined) return { kind: "restore", snapshot };
  return outdated(from === "latest" ? "the copy has no complete snapshot" : `the snapshot ${from} does not exist on this host`);
}

/** For `follow` and `handover`. Volumes without a state become a new copy. */
export function admitReceiver(set: VolumeSet | undefined, instruction: Expected): Refusal | undefined {
  if (set === undefined) return undefined;
  const { role, isSeeding = false } = set.state;
  const refusal = contradiction(set.state, instruction);
  if (refusal !== undefined || (role === "copy" && !isSeeding)) return refusal;
  return outdated("the volumes have data of their own, so they cannot become a copy");
}

export function admitSeal(set: VolumeSet | undefined, instruction: Expected): Refusal | undefined {
  if (set === undefined) return outdated("the volumes have no snapshots, so they cannot be sealed");
  const refusal = contradiction(set.state, instruction);
  if (refusal !== undefined || set.state.role === "sealed" || set.state.generation < instruction.generation) return refusal;
  return outdated(`the volumes have the current generation ${instruction.generation}, so they cannot be sealed`);
}

/** For `read`, and for the requests of a copy: the set must be the writer of exactly this generation. */
export function requireWriter(state: SetState, expected: Expected): Refusal | undefined {
  const refusal = contradiction(state, expected);
  if (refusal !== undefined) return refusal;
  if (state.generation < expected.generation) return outdated(`the volumes have not begun generation ${expected.generation} yet`);
  return state.role === "writer" ? undefined : notWriter(state);
}

/** For a task without an instruction. */
export function admitPlainTask(set: VolumeSet | undefined): Refusal | undefined {
  return set === undefined || set.state.role === "writer" ? undefined : notWriter(set.state);
}

function contradiction(state: SetState, { lineage, generation }: Expected): Refusal | undefined {
  if (state.lineage !== lineage) return outdated("the volumes hold other data than expected");
  return state.generation > generation ? outdated(`the volumes have generation ${state.generation}, which is newer than ${generation}`) : undefined;
}

function notWriter({ role }: SetState): Refusal {
  return outdated(role === "copy" ? "the volumes are a standby copy, not the live data" : "the volumes are sealed, because a recovery replaced them");
}
