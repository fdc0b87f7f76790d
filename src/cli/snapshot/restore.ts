/**
 * Restores a snapshot through a running etcd (13.2), in three steps:
 *
 * 1. One transaction deletes the registry and writes a `meta` row that every master refuses.
 * 2. The rows are written in batches, each on the condition that `meta` is still that row.
 * 3. One transaction writes the snapshot's `meta` with a new generation.
 *
 * So no master sees a partial registry, and an interrupted restore can be repeated.
 */
import { afterRestore } from "../../core/model/access/recalled-revocations.ts";
import { setTimeout as delay } from "node:timers/promises";
import { MesarchError } from "../../util/base/errors.ts";
import type { SnapshotRestorePort } from "../../core/interfaces/registry.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { NEWEST_FORMAT, RESTORING_FORMAT } from "../../core/registry/formats.ts";
import { MetaRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import type { Progress, Snapshot } from "./snapshot-file.ts";
import { timeoutSignal } from "../../util/async/abort.ts";

/** The lease of a master that was killed expires after 5 s by default. */
const LEASE_WAIT_MS = 7_000;
const POLL_MS = 250;
const CALL_TIMEOUT_MS = 60_000;

export interface SnapshotRestoreOptions {
  /** The id of another cluster with agents that etcd contains, and that may be replaced. */
  readonly discardedClusterId?: string | undefined;
  /** Saves the registry that will be replaced. It is called after the masters have stopped, if there is a complete registry. */
  readonly saveCurrent: () => Promise<void>;
  readonly progress: Progress;
  readonly nowSeconds: number;
  readonly leaseWaitMs?: number;
}

type Row = readonly [key: string, value: Uint8Array];

/** Throws if this release cannot restore the snapshot. */
export function checkRestorable({ meta }: Snapshot): void {
  if (meta.format === RESTORING_FORMAT) {
    throw new MesarchError("invalid", "the snapshot was saved during an unfinished restore, so it is incomplete", {
      remedy: "Use another snapshot.",
    });
  }
  if (meta.format > NEWEST_FORMAT) {
    throw new MesarchError("refused", `the snapshot has format ${meta.format}, and this version of mesarch writes formats up to ${NEWEST_FORMAT}`, {
      remedy: "Run the newer version of mesarch that wrote it.",
    });
  }
}

/** Returns the new generation. */
export async function restoreSnapshot(port: SnapshotRestorePort, snapshot: Snapshot, options: SnapshotRestoreOptions): Promise<number> {
  checkRestorable(snapshot);
  const { meta, head, rows } = snapshot;
  await requireNoMasters(port, options.leaseWaitMs ?? LEASE_WAIT_MS);
  const found = await timed((signal) => port.read(signal));
  const present = found && MetaRecord.decode(found.meta);
  if (present !== undefined && present.format !== RESTORING_FORMAT) {
    if (present.clusterId !== meta.clusterId && found!.agents > 0 && options.discardedClusterId !== present.clusterId) {
      const message = `the snapshot is of cluster ${meta.clusterId}, but etcd contains cluster ${present.clusterId}, which has ${found!.agents} agents`;
      throw new MesarchError("conflict", message, { remedy: `Check the file. To replace that cluster, add --discard ${present.clusterId}` });
    }
    await options.saveCurrent();
  }
  // The generation also makes the marker unique, so a concurrent restore fences this one.
  const generation = Math.max((present?.generation ?? 0) + 1, meta.generation + 1, options.nowSeconds);
  const credentials = afterRestore(meta, present?.clusterId === meta.clusterId ? present : undefined, options.nowSeconds * 1_000);
  // The marker has the revocations too, for the repetition of an interrupted restore.
  const marker = MetaRecord.encode(
    MetaRecord.fromPartial({ ...credentials, clusterId: meta.clusterId, generation, format: RESTORING_FORMAT }),
  ).finish();
  requireReplaced(await timed((signal) => port.replaceMeta(found?.meta, marker, true, signal)));
  try {
    let done = 0;
    for (const batch of batches(rows)) {
      if (!(await timed((signal) => port.putRows(marker, batch, signal)))) requireReplaced("changed");
      options.progress("restoring", (done += batch.length), rows.size);
    }
    const restored = MetaRecord.encode({ ...meta, ...credentials, generation, lastEpochBefore: head.epoch, holdsMaintenance: true }).finish();
    requireReplaced(await timed((signal) => port.replaceMeta(marker, restored, false, signal)));
  } catch (cause) {
    throw new MesarchError("unavailable", "the restore has not finished, and no master can start until it has", {
      cause,
      remedy: "Run the command again. If etcd is full, see docs/recover/troubleshooting.md first.",
    });
  }
  return generation;
}

/** Groups rows into transactions that etcd accepts with its default limits. */
export function* batches(rows: Iterable<Row>): Generator<Row[]> {
  let batch: Row[] = [];
  let bytes = 0;
  for (const row of rows) {
    const size = Buffer.byteLength(row[0]) + row[1].length;
    if (batch.length === limits.batchRows || (batch.length > 0 && bytes + size > limits.batchBytes)) {
      yield batch;
      [batch, bytes] = [[], 0];
    }
    batch.push(row);
    bytes += size;
  }
  if (batch.length > 0) yield batch;
}

async function requireNoMasters(port: SnapshotRestorePort, waitMs: number): Promise<void> {
  const deadline = performance.now() + waitMs;
  while ((await timed((signal) => port.countMasters(signal))) > 0) {
    if (performance.now() >= deadline) requireReplaced("masters");
    await delay(POLL_MS);
  }
}

function requireReplaced(outcome: "replaced" | "masters" | "changed"): void {
  if (outcome === "replaced") return;
  throw new MesarchError("conflict", outcome === "masters" ? "a master is running" : "the registry changed during the restore", {
    remedy: "Stop the masters on all hosts, for example with mesarch host stop master, and try again.",
  });
}

async function timed<T>(call: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const signal = timeoutSignal(CALL_TIMEOUT_MS);
  return call(signal).catch((error: unknown) => {
    if (!signal.aborted) throw error;
    throw new MesarchError("timed_out", `etcd did not respond within ${CALL_TIMEOUT_MS / 1_000} s`);
  });
}
