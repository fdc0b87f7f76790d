/** Pulls an image into containerd: reads its metadata, then downloads each missing layer and unpacks it onto the layers below. */
import { status } from "@grpc/grpc-js";
import { abortable, anySignal } from "../../util/async/abort.ts";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import type { KeyedQueue } from "../../util/async/keyed-queue.ts";
import { Semaphore } from "../../util/async/semaphore.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { DiffService } from "../../wire/gen/containerd/diff.ts";
import { type Image, ImagesService } from "../../wire/gen/containerd/images.ts";
import { SnapshotsService } from "../../wire/gen/containerd/snapshots.ts";
import { accessLabels, layerKeys, type LayerScope } from "./access.ts";
import { type Containerd, hasStatus } from "./containerd.ts";
import type { Meter } from "./image-budget.ts";
import { blobLabels, blobLabelsIn } from "./kept-blobs.ts";
import { chooseManifest, type Descriptor, digestOf, type Document, hostPlatform, readConfigFile, readDocument } from "./manifest.ts";
import { readSmallBlob, type Source } from "./source.ts";

export interface PullOptions {
  readonly containerd: Containerd;
  /** Protects the pulled content from garbage collection. */
  readonly lease: string;
  readonly source: Source;
  /** The name under which containerd stores the image. */
  readonly name: string;
  /** Identifies the content of an archive. Default: the digest of the manifest or index that the reference points to. */
  readonly revision?: string | undefined;
  /** See access.ts. The result changes, at most once, when the source turns out to be isolated. */
  readonly access: () => Promise<{ readonly proof: string | undefined; readonly scope: LayerScope }>;
  readonly meter: Meter;
  /** If set, the image is also stored under this repository and its digest, together with all its blobs. */
  readonly repository?: string | undefined;
  /** Distinguishes the writes of agents that share a containerd. */
  readonly agent: string;
  /** Concurrent pulls take turns at a layer or a document that they share, so that it is downloaded and unpacked once. */
  readonly turns: KeyedQueue;
  /** Called periodically during a slow pull, and for warnings. */
  readonly reportProgress: (line: string) => void;
  readonly clock?: Clock;
}

/** Identifies the parts of a stored image that a task needs. */
export interface KnownImage {
  /** The digest of the image's configuration. */
  readonly config: string;
  /** The chain ID of the top layer. Undefined for an image without layers. */
  readonly chainId: string | undefined;
  /** See `PullOptions.revision`. Release 0.1.0 did not record it. Releases up to 0.3.0 did not copy it to the root of a run. */
  readonly revision?: string | undefined;
}

const CONFIG = "containerd.io/gc.ref.content.config";
/** A label prefix, followed by the name of the snapshotter. */
const SNAPSHOT = "containerd.io/gc.ref.snapshot.";
/** See `PullOptions.revision`. */
const REVISION = "mesarch/revision";
/** Limits the nesting of indexes. */
const MAX_INDEXES = 3;
/** The limit applies to each image separately. */
const MAX_CONCURRENT_DOWNLOADS = 4;
const PROGRESS_INTERVAL_MS = 10_000;
/** containerd detects the compression of a layer with this media type. */
const LAYER = "application/vnd.docker.image.rootfs.diff.tar";
const MANIFEST = "application/vnd.oci.image.manifest.v1+json";

export function imageLabels(snapshotter: string, { config, chainId, revision }: KnownImage): Record<string, string> {
  return {
    [CONFIG]: config,
    ...(revision !== undefined && { [REVISION]: revision }),
    ...(chainId !== undefined && { [SNAPSHOT + snapshotter]: chainId }),
  };
}

/** Returns undefined for an image that another client stored, or that was unpacked by a different snapshotter. */
export function knownImage(snapshotter: string, labels: Readonly<Record<string, string>>): KnownImage | undefined {
  const [config, chainId] = [labels[CONFIG], labels[SNAPSHOT + snapshotter]];
  const isElsewhere = chainId === undefined && Object.keys(labels).some((name) => name.startsWith(SNAPSHOT));
  return config === undefined || isElsewhere ? undefined : { config, chainId, ...(REVISION in labels && { revision: labels[REVISION] }) };
}

/** Returns the digest of the configuration in the labels of an image or a root, or a placeholder if another client stored it. */
export function configIn(labels: Readonly<Record<string, string>>): string {
  return labels[CONFIG] ?? "unknown";
}

/** Images of earlier releases have no revision. They are recognized if the revision is the digest of their manifest. */
export function hasRevision({ labels, target }: Image, revision: string): boolean {
  return (labels[REVISION] ?? target?.digest) === revision;
}

export async function pull(options: PullOptions, signal: AbortSignal): Promise<KnownImage> {
  const { containerd, source, name, repository, reportProgress } = options;
  const { bytes, manifest, indexes } = await findManifest(source, signal);
  options.meter.checkLayers(manifest.layers.length);
  const configBytes = await readConfiguration(source, manifest.config, signal);
  const { architecture, diffIds } = readConfigFile(configBytes);
  if (diffIds.length !== manifest.layers.length)
    throw new MesarchError("invalid", "invalid image metadata: the manifest and the configuration list different numbers of layers");
  const own = hostPlatform().architecture;
  if (architecture !== "" && architecture !== own) reportProgress(`is built for ${architecture}, but this host is ${own}`);
  const { scope, keys } = await pullScopedLayers(options, manifest.layers, diffIds, signal);

  const target = { mediaType: MANIFEST, digest: digestOf(bytes), size: bytes.length };
  const documents = [
    ...(repository === undefined ? [] : indexes).map((index) => [{ ...target, digest: digestOf(index), size: index.length }, index] as const),
    [target, bytes] as const,
    [manifest.config, configBytes] as const,
  ];
  const charged = await options.meter.store(
    name,
    documents.map(([, content]) => content.length),
    keys.length,
  );
  for (const [blob, content] of documents) await storeDocument(options, blob, content, signal);
  const revision = options.revision ?? digestOf(indexes[0] ?? bytes);
  const known = { config: manifest.config.digest, chainId: keys.at(-1), revision };
  const { proof } = await options.access();
  const labels = { ...imageLabels(containerd.snapshotter, known), ...accessLabels(proof), ...charged };
  await storeImage(containerd, { name, target, labels }, proof, signal);
  if (repository === undefined) return known;
  const blobs = [...documents.map(([blob]) => blob), ...manifest.layers].map(({ digest }) => digest);
  const pinned = { name: `${repository}@${revision}`, target, labels: { ...labels, ...blobLabels(blobs, scope.name) } };
  await storeImage(containerd, pinned, proof, signal);
  return known;
}

/** If the name has the same image already, that keeps its proofs and its blobs. */
export async function storeImage(containerd: Containerd, image: Image, proof: string | undefined, signal: AbortSignal): Promise<void> {
  await containerd.call(ImagesService.create, { image }, { signal }).catch(async (error: unknown) => {
    if (!hasStatus(error, status.ALREADY_EXISTS)) throw error;
    const stored = (await containerd.call(ImagesService.get, { name: image.name }, { signal })).image?.labels;
    const earlier = stored?.[CONFIG] === image.labels[CONFIG] ? stored : undefined;
    const labels = { ...blobLabelsIn(earlier ?? {}), ...image.labels, ...accessLabels(proof, earlier) };
    return containerd.call(ImagesService.update, { image: { ...image, labels } }, { signal });
  });
}

async function readConfiguration(source: Source, blob: Descriptor, signal: AbortSignal, isRetry = false): Promise<Uint8Array> {
  const bytes = await readSmallBlob(source, blob, signal);
  if (digestOf(bytes, blob.digest) === blob.digest) return bytes;
  if (isRetry || source.reportCorrupt === undefined)
    throw new MesarchError("unavailable", `${source.name} sent an image configuration that does not match ${blob.digest}`);
  source.reportCorrupt(blob);
  return readConfiguration(source, blob, signal, true);
}

async function findManifest(
  source: Source,
  signal: AbortSignal,
): Promise<{ readonly bytes: Uint8Array; readonly manifest: Extract<Document, { kind: "manifest" }>; readonly indexes: readonly Uint8Array[] }> {
  let digest: string | undefined;
  const indexes: Uint8Array[] = [];
  for (let depth = 0; depth <= MAX_INDEXES; depth += 1) {
    const bytes = await source.document(digest, signal);
    const document = readDocument(bytes);
    if (document.kind === "manifest") return { bytes, manifest: document, indexes };
    indexes.push(bytes);
    digest = chooseManifest(document, hostPlatform()).digest;
  }
  throw new MesarchError("invalid", "invalid image metadata: its indexes are nested too deeply");
}

interface Layer {
  readonly blob: Descriptor;
  readonly diffId: string;
  /** The name of its snapshot. */
  readonly key: string;
  /** The key of the layer below. Empty for the lowest layer. */
  readonly parent: string;
}

class ScopeChangedError extends Error {}

/** Starts again if a blob was redirected to an isolated address, because that layer must not be stored in a wider scope. */
async function pullScopedLayers(
  options: PullOptions,
  blobs: readonly Descriptor[],
  diffIds: readonly string[],
  signal: AbortSignal,
): Promise<{ readonly scope: LayerScope; readonly keys: readonly string[] }> {
  const { scope } = await options.access();
  const keys = layerKeys(scope, blobs, diffIds);
  const layers = blobs.map((blob, at) => ({ blob, diffId: diffIds[at]!, key: keys[at]!, parent: keys[at - 1] ?? "" }));
  try {
    await pullLayers(options, layers, scope, signal);
    return { scope, keys };
  } catch (error) {
    if (error instanceof ScopeChangedError) return pullScopedLayers(options, blobs, diffIds, signal);
    throw error;
  }
}

/** A layer's snapshot is the evidence that its scope has received the blob. Without it, the source must deliver all of the blob. */
async function pullLayers(options: PullOptions, layers: readonly Layer[], scope: LayerScope, signal: AbortSignal): Promise<void> {
  const { containerd, lease, turns, meter, clock = systemClock, reportProgress } = options;
  const sizeOf = (some: readonly Layer[]): number => some.reduce((sum, { blob }) => sum + blob.size, 0);
  const present = await countPresent(containerd, layers, signal);
  if (present > 0) await containerd.addToLease(lease, "snapshot", layers[present - 1]!.key, signal);
  // Other agents may lack the layers that are unpacked here already.
  const keepsBlobs = options.repository !== undefined;
  const missing = keepsBlobs ? layers : layers.slice(present);
  if (missing.length === 0) return;
  await meter.expect(sizeOf(layers.slice(present)));
  const progress = new Progress(sizeOf(missing), reportProgress, clock);
  const semaphore = new Semaphore(MAX_CONCURRENT_DOWNLOADS);
  const failed = new AbortController();
  using combined = anySignal([signal, failed.signal]);
  const pullLayer = async (layer: Layer, below: Promise<void> | undefined): Promise<void> => {
    const isUnpacked = await hasSnapshot(containerd, layer.key, combined.signal);
    if (isUnpacked) await containerd.addToLease(lease, "snapshot", layer.key, combined.signal);
    if (isUnpacked && !keepsBlobs) return;
    await semaphore.acquire();
    await download(options, layer, !isUnpacked, progress, combined.signal).finally(() => semaphore.release());
    if (isUnpacked) return;
    await below;
    if ((await options.access()).scope.name !== scope.name) throw new ScopeChangedError();
    await unpack(options, layer, combined.signal);
  };
  // All turns are requested together, and a layer waits only for lower ones, so two pulls cannot wait for each other.
  const steps: Promise<void>[] = [];
  for (const layer of missing) {
    const below = steps.at(-1);
    const step = inTurn(turns, layer.key, () => pullLayer(layer, below), combined.signal);
    step.catch((error: unknown) => failed.abort(error));
    steps.push(step);
  }
  await Promise.allSettled(steps);
  progress.end();
  combined.signal.throwIfAborted();
}

/** The signal ends the wait for the turn. Work that has begun is awaited. */
async function inTurn(turns: KeyedQueue, key: string, work: () => Promise<void>, signal: AbortSignal): Promise<void> {
  const [begun, done] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  void turns.run(key, () => {
    begun.resolve();
    return done.promise;
  });
  try {
    await abortable(begun.promise, signal);
    await work();
  } finally {
    done.resolve();
  }
}

/** Returns how many layers of a chain, counted from the lowest, are already unpacked. */
async function countPresent(containerd: Containerd, layers: readonly Layer[], signal: AbortSignal): Promise<number> {
  for (let count = layers.length; count > 0; count -= 1) if (await hasSnapshot(containerd, layers[count - 1]!.key, signal)) return count;
  return 0;
}

async function hasSnapshot(containerd: Containerd, key: string, signal: AbortSignal): Promise<boolean> {
  try {
    await containerd.call(SnapshotsService.stat, { snapshotter: containerd.snapshotter, key }, { signal });
    return true;
  } catch (error) {
    if (hasStatus(error, status.NOT_FOUND)) return false;
    throw error;
  }
}

async function download(
  options: PullOptions,
  layer: Layer,
  needsProof: boolean,
  progress: Progress,
  signal: AbortSignal,
  isRetry = false,
): Promise<void> {
  const { containerd, lease, agent, source, meter } = options;
  const { blob, key } = layer;
  const count = (bytes: number): void => {
    progress.add(bytes);
    // The charge of an unpacked layer is stored, and does not cover whatever a source sends for it now.
    meter.downloaded(needsProof ? key : `blob of ${key}`, bytes);
  };
  try {
    await containerd.addToLease(lease, "blob", blob.digest, signal);
    // The key names the scope, so no other scope can resume this write.
    await containerd.write({ ref: `${agent} ${key} ${blob.digest}`, blob, lease, needsProof }, signal, async function* (offset) {
      count(offset);
      for await (const chunk of source.read(blob, offset, signal)) {
        count(chunk.length);
        yield chunk;
      }
    });
  } catch (error) {
    if (!(error instanceof MesarchError) || error.code !== "invalid") throw error;
    if (isRetry || source.reportCorrupt === undefined) throw new MesarchError("unavailable", `${source.name}: ${error.message}`, { cause: error });
    source.reportCorrupt(blob);
    await download(options, layer, needsProof, progress, signal, true);
  }
}

/** The caller has the whole content, and has verified it. */
function storeDocument({ containerd, lease, agent, turns }: PullOptions, blob: Descriptor, content: Uint8Array, signal: AbortSignal): Promise<void> {
  const ref = `${agent} documents ${blob.digest}`;
  const write = (): Promise<void> =>
    containerd.write({ ref, blob, lease, needsProof: false }, signal, async function* (offset) {
      yield content.subarray(offset);
    });
  return inTurn(turns, ref, write, signal);
}

async function unpack({ containerd, lease, meter }: PullOptions, layer: Layer, signal: AbortSignal): Promise<void> {
  const { blob, diffId, parent } = layer;
  const { snapshotter } = containerd;
  const key = `unpacking-${crypto.randomUUID()}`;
  const apply = async (): Promise<void> => {
    const { mounts } = await containerd.call(SnapshotsService.prepare, { snapshotter, key, parent, labels: {} }, { signal, lease });
    const { applied } = await containerd.callLongRunning(DiffService.apply, { diff: { ...blob, mediaType: LAYER }, mounts }, { signal, lease });
    if (applied?.digest !== diffId) throw new MesarchError("invalid", `invalid image metadata: layer ${blob.digest} does not match ${diffId}`);
  };
  try {
    const labels = await meter.unpack(layer.key, key, apply);
    await containerd.call(SnapshotsService.commit, { snapshotter, key, name: layer.key, labels }, { signal, lease });
  } catch (error) {
    await containerd.call(SnapshotsService.remove, { snapshotter, key }).catch(() => {});
    if (!hasStatus(error, status.ALREADY_EXISTS)) throw error;
  }
}

/** Periodically reports the progress of a pull. */
class Progress {
  readonly #total: number;
  readonly #report: PullOptions["reportProgress"];
  readonly #clock: Clock;
  #downloaded = 0;
  #cancel = (): void => {};

  constructor(total: number, reportProgress: PullOptions["reportProgress"], clock: Clock) {
    this.#total = total;
    this.#report = reportProgress;
    this.#clock = clock;
    this.#scheduleReport();
  }

  add(bytes: number): void {
    this.#downloaded += bytes;
  }

  end(): void {
    this.#cancel();
  }

  #scheduleReport(): void {
    this.#cancel = this.#clock.after(PROGRESS_INTERVAL_MS, () => {
      const [downloaded, total] = [this.#downloaded, this.#total].map((bytes) => (bytes / 1024 ** 2).toFixed(1));
      this.#report(this.#downloaded < this.#total ? `${downloaded} of ${total} MiB downloaded` : "downloaded; unpacking");
      this.#scheduleReport();
    });
  }
}
