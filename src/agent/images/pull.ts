/** Pulls an image into containerd: reads its metadata, then downloads each missing layer and unpacks it onto the layers below. */
import { status } from "@grpc/grpc-js";
import { anySignal } from "../../util/async/abort.ts";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { Semaphore } from "../../util/async/semaphore.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { DiffService } from "../../wire/gen/containerd/diff.ts";
import { type Image, ImagesService } from "../../wire/gen/containerd/images.ts";
import { SnapshotsService } from "../../wire/gen/containerd/snapshots.ts";
import { accessLabels } from "./access.ts";
import { type Containerd, hasStatus } from "./containerd.ts";
import { blobLabels, blobLabelsIn, privateBlobs, verifyBlob } from "./kept-blobs.ts";
import { chainIds, chooseManifest, type Descriptor, digestOf, type Document, hostPlatform, readConfigFile, readDocument } from "./manifest.ts";
import type { SharedWork } from "../util/shared-work.ts";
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
  /** See access.ts. */
  readonly proof?: string | undefined;
  /** For a private image. Its layers are shared only within this scope, so another image cannot obtain them by naming their digests. */
  readonly scope?: string | undefined;
  /** If set, the image is also stored under this repository and its digest, together with all its blobs. */
  readonly repository?: string | undefined;
  /** Distinguishes the writes of agents that share a containerd. */
  readonly agent: string;
  /** Deduplicates the downloading and unpacking of layers that concurrent pulls share. */
  readonly parts: SharedWork<void>;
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

/** Images of earlier releases have no revision. They are recognized if the revision is the digest of their manifest. */
export function hasRevision({ labels, target }: Image, revision: string): boolean {
  return (labels[REVISION] ?? target?.digest) === revision;
}

export async function pull(options: PullOptions, signal: AbortSignal): Promise<KnownImage> {
  const { containerd, source, name, repository, reportProgress } = options;
  const { bytes, manifest, indexes } = await findManifest(source, signal);
  const configBytes = await readConfiguration(source, manifest.config, signal);
  const { architecture, diffIds } = readConfigFile(configBytes);
  if (diffIds.length !== manifest.layers.length)
    throw new MesarchError("invalid", "invalid image metadata: the manifest and the configuration list different numbers of layers");
  const own = hostPlatform().architecture;
  if (architecture !== "" && architecture !== own) reportProgress(`is built for ${architecture}, but this host is ${own}`);
  await pullLayers(options, manifest.layers, diffIds, signal);

  const target = { mediaType: MANIFEST, digest: digestOf(bytes), size: bytes.length };
  const documents = [
    ...(repository === undefined ? [] : indexes).map((index) => [{ ...target, digest: digestOf(index), size: index.length }, index] as const),
    [target, bytes] as const,
    [manifest.config, configBytes] as const,
  ];
  for (const [blob, content] of documents) {
    await storeBlob(options, "documents", blob, signal, async function* (offset) {
      yield content.subarray(offset);
    });
  }
  const revision = options.revision ?? digestOf(indexes[0] ?? bytes);
  const known = { config: manifest.config.digest, chainId: scopedChain(options, diffIds).at(-1), revision };
  const labels = { ...imageLabels(containerd.snapshotter, known), ...accessLabels(options.proof) };
  await storeImage(containerd, { name, target, labels }, options.proof, signal);
  if (repository === undefined) return known;
  const blobs = [...documents.map(([blob]) => blob), ...manifest.layers].map(({ digest }) => digest);
  const pinned = { name: `${repository}@${revision}`, target, labels: { ...labels, ...blobLabels(blobs, options.scope) } };
  await storeImage(containerd, pinned, options.proof, signal);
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

/** A private key must not look like a digest: the key of an image's first layer is whatever digest its configuration names. */
function scopedChain({ scope }: PullOptions, diffIds: readonly string[]): string[] {
  if (scope === undefined) return chainIds(diffIds);
  return chainIds([scope, ...diffIds])
    .slice(1)
    .map((id) => `private-${id}`);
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

async function pullLayers(options: PullOptions, layers: readonly Descriptor[], diffIds: readonly string[], signal: AbortSignal): Promise<void> {
  const { containerd, parts, clock = systemClock, reportProgress } = options;
  const chain = scopedChain(options, diffIds);
  const present = await countPresent(containerd, chain, signal);
  // Other agents may lack the layers that are unpacked here already.
  const first = options.repository === undefined ? present : 0;
  const missing = layers.slice(first);
  if (missing.length === 0) return;
  const guarded = await privateBlobs(containerd, options.scope, signal);
  const progress = new Progress(
    missing.reduce((sum, { size }) => sum + size, 0),
    reportProgress,
    clock,
  );
  const semaphore = new Semaphore(MAX_CONCURRENT_DOWNLOADS);
  const failed = new AbortController();
  using combined = anySignal([signal, failed.signal]);
  const downloads = missing.map(async (layer) => {
    await semaphore.acquire();
    try {
      await download(options, layer, guarded.has(layer.digest), progress, combined.signal);
    } catch (error) {
      failed.abort(error);
      throw error;
    } finally {
      semaphore.release();
    }
  });
  const allSettled = Promise.allSettled(downloads);
  try {
    for (const [at, layer] of missing.entries()) {
      await downloads[at];
      if (first + at < present) continue;
      const [id, parent, diffId] = [chain[first + at]!, chain[first + at - 1], diffIds[first + at]!];
      await parts.join(id, (shared) => unpack(options, { layer, id, parent: parent ?? "", diffId }, shared), signal);
    }
  } finally {
    progress.end();
    failed.abort(new DOMException("not needed any more", "AbortError"));
    await allSettled;
  }
}

/** Returns how many layers of a chain, counted from the lowest, are already unpacked. */
async function countPresent(containerd: Containerd, chain: readonly string[], signal: AbortSignal): Promise<number> {
  for (let count = chain.length; count > 0; count -= 1) if (await hasSnapshot(containerd, chain[count - 1]!, signal)) return count;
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

/** `isGuarded`: the private image of another scope has this blob. */
async function download(
  options: PullOptions,
  layer: Descriptor,
  isGuarded: boolean,
  progress: Progress,
  signal: AbortSignal,
  isRetry = false,
): Promise<void> {
  const { source } = options;
  try {
    if (isGuarded) await verifyBlob(layer, source.read(layer, 0, signal));
    await storeBlob(options, source.name, layer, signal, async function* (offset, shared) {
      progress.add(offset);
      for await (const chunk of source.read(layer, offset, shared)) {
        progress.add(chunk.length);
        yield chunk;
      }
    });
  } catch (error) {
    if (!(error instanceof MesarchError) || error.code !== "invalid") throw error;
    if (isRetry || source.reportCorrupt === undefined) throw new MesarchError("unavailable", `${source.name}: ${error.message}`, { cause: error });
    source.reportCorrupt(layer);
    await download(options, layer, isGuarded, progress, signal, true);
  }
}

type Bytes = (offset: number, signal: AbortSignal) => AsyncIterable<Uint8Array>;

/** Writes a blob to containerd. Concurrent writes of the same blob from the same source are merged. */
function storeBlob(
  { containerd, lease, agent, parts }: PullOptions,
  from: string,
  blob: Descriptor,
  signal: AbortSignal,
  bytes: Bytes,
): Promise<void> {
  const ref = `${agent} ${from} ${blob.digest}`;
  return parts.join(ref, (shared) => containerd.write(ref, blob, lease, shared, (offset) => bytes(offset, shared)), signal);
}

interface Unpacking {
  readonly layer: Descriptor;
  /** The name of the resulting snapshot. */
  readonly id: string;
  /** The parent snapshot. Empty for the lowest layer. */
  readonly parent: string;
  readonly diffId: string;
}

async function unpack({ containerd, lease }: PullOptions, { layer, id, parent, diffId }: Unpacking, signal: AbortSignal): Promise<void> {
  if (await hasSnapshot(containerd, id, signal)) return;
  const { snapshotter } = containerd;
  const key = `unpacking-${crypto.randomUUID()}`;
  const { mounts } = await containerd.call(SnapshotsService.prepare, { snapshotter, key, parent, labels: {} }, { signal, lease });
  try {
    const { applied } = await containerd.callLongRunning(DiffService.apply, { diff: { ...layer, mediaType: LAYER }, mounts }, { signal, lease });
    if (applied?.digest !== diffId) throw new MesarchError("invalid", `invalid image metadata: layer ${layer.digest} does not match ${diffId}`);
    await containerd.call(SnapshotsService.commit, { snapshotter, key, name: id }, { signal, lease });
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
