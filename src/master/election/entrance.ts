/** What a master does before it may queue: find or make the registry, and make sure its name is its own (2.14). */
import type { LeaderViews } from "../../api/master/leader-views.ts";
import { delay } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { StoreRefused } from "../../core/interfaces/store-errors.ts";
import { whySetBack } from "../../core/master/state/lineage.ts";
import type { Follower } from "../standby/follower.ts";
import type { MasterDeps } from "../master.ts";
import type { MasterOptions } from "../options.ts";
import { HeadRecord, MetaRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { decodeCandidate } from "../registry-codec.ts";
import { startTimeout } from "../../util/async/timeout.ts";
import { releaseError } from "../../core/model/releases.ts";

/** The defaults that a cluster of an earlier release does not get, because they would change what runs there. */
const NEW_CLUSTER = {
  hasTelemetryNamespace: true,
  policy: { forbidsRoot: false, requiresMemoryLimit: false, separatesUsers: true },
  prefixesJwts: true,
};
/** Pause before trying an unreachable store again. */
export const STORE_RETRY_MS = 200;
/** A store that has not answered for so long is what stands in the way. */
const STORE_SILENT_MS = 1_000;
/** An unreachable store is mentioned again after this many tries. */
const TRIES_PER_WARNING = 25;
const PROBE_MS = 1_000;
/** How often a master that must not lead looks whether it may again. */
const OBSTACLE_LOOK_MS = 1_000;

/**
 * Waits for the store, however long, and who asks this master meanwhile hears so; returns the registry's meta row, made if
 * there was none.
 */
export async function bootstrap(format: number, views: LeaderViews, deps: MasterDeps, signal: AbortSignal): Promise<MetaRecord> {
  const { store, random, clock } = deps;
  const meta: MetaRecord = { clusterId: random.hex(16), generation: 1, format, lastEpochBefore: undefined, ...NEW_CLUSTER };
  const head: HeadRecord = { epoch: undefined, master: "", n: 0, ops: 0, clusterClock: 0 };
  const [metaBytes, headBytes] = [MetaRecord.encode(meta).finish(), HeadRecord.encode(head).finish()];
  const noteSilence = (): void => views.obstacleIs(`etcd does not answer master ${views.view.master}: a majority of its members must be running`, "store");
  const cancel = startTimeout(STORE_SILENT_MS, noteSilence, clock);
  let wasRefused = false;
  const noteFailure = (error: unknown): never => {
    if (error instanceof StoreRefused) {
      cancel();
      views.obstacleIs(describeRefusal(error), "store");
    } else if (wasRefused) noteSilence();
    wasRefused = error instanceof StoreRefused;
    throw error;
  };
  try {
    const found = await patiently(deps, signal, () => store.bootstrap(metaBytes, headBytes, signal).catch(noteFailure));
    return MetaRecord.decode(found.meta);
  } finally {
    cancel();
    views.obstacleIs("", "store");
  }
}

/** The master keeps trying, because etcd's operator may still grant the permission. */
function describeRefusal({ message }: StoreRefused): string {
  return `etcd refuses this master (${message}): its user needs a role that covers --etcd-prefix, or root with etcd 3.6.0 to 3.6.11`;
}

async function patiently<T>({ clock, telemetry }: MasterDeps, signal: AbortSignal, ask: () => Promise<T>): Promise<T> {
  for (let attempt = 0; ; attempt += 1) {
    try {
      return await ask();
    } catch (error) {
      if (signal.aborted || (error instanceof MesarchError && error.code === "refused")) throw error;
      if (attempt % TRIES_PER_WARNING === 0) telemetry.log.warn(error instanceof StoreRefused ? describeRefusal(error) : "etcd does not answer; trying again", { error });
      await delay(STORE_RETRY_MS, signal, clock);
    }
  }
}

/** Keys of the own name are an earlier life's, or another master's with this name: the former go, the latter is refused. */
export async function clearOwnName(options: MasterOptions, deps: MasterDeps, signal: AbortSignal): Promise<void> {
  const { store, peers } = deps;
  for (const candidate of await patiently(deps, signal, () => store.candidates(signal))) {
    const record = decodeCandidate(candidate.key, candidate.value);
    if (record?.master !== options.name) continue;
    // This process holds the port of its own address, so nobody else can be there.
    const outcome = record.address === options.address ? "refused" : await peers.probe(record.address, PROBE_MS);
    if (outcome === "accepted") {
      throw new MesarchError("refused", `another master named ${options.name} runs at ${record.address}`, {
        remedy: "Give each master its own name (--name).",
      });
    }
    if (outcome === "refused") await patiently(deps, signal, () => store.remove(candidate.key, candidate.createRevision, signal));
  }
}

/**
 * Waits while a master of an unsupported release is queued (13.1), so that this master never takes over a cluster that skipped an upgrade.
 * It does not exit, because the key of a stopped master stays until its lease ends.
 */
export async function awaitSupportedMasters(views: LeaderViews, deps: MasterDeps, signal: AbortSignal): Promise<void> {
  const { store, clock, telemetry } = deps;
  for (let logged = ""; ; await delay(OBSTACLE_LOOK_MS, signal, clock)) {
    const candidates = await patiently(deps, signal, () => store.candidates(signal));
    const records = candidates.flatMap(({ key, value }) => decodeCandidate(key, value) ?? []);
    const [reason = ""] = records.flatMap(({ master, version }) => releaseError(`master ${master}`, version) ?? []);
    views.obstacleIs(reason);
    if (reason === "") return;
    if (reason !== logged) telemetry.log.error(`this master is not a candidate for leadership: ${reason}`);
    logged = reason;
  }
}

/** Waits until the registry is loaded and, if it was set back, an operator has said that this was meant (9.6, 13.2). */
export async function mayQueue(follower: Follower, views: LeaderViews, { clock, telemetry }: MasterDeps, signal: AbortSignal): Promise<void> {
  await follower.reached(1, signal);
  for (let said = ""; ; await delay(OBSTACLE_LOOK_MS, signal, clock)) {
    const reason = whySetBack(follower.tables);
    views.obstacleIs(reason);
    if (reason === "") return;
    if (reason !== said) telemetry.log.error(`this master is not a candidate for leadership: ${reason}`);
    said = reason;
  }
}
