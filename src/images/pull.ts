/** Brings an image into containerd: its documents, then each layer that is missing, unpacked on top of those below it. */
import { status } from "@grpc/grpc-js";
import { anySignal } from "../async/abort.ts";
import { type Clock, systemClock } from "../async/clock.ts";
import { Places } from "../async/places.ts";
import { MesarchError } from "../base/errors.ts";
import { DiffService } from "../wire/gen/containerd/diff.ts";
import { type Image, ImagesService } from "../wire/gen/containerd/images.ts";
import { SnapshotsService } from "../wire/gen/containerd/snapshots.ts";
import { accessLabels } from "./access.ts";
import { type Containerd, hasStatus } from "./containerd.ts";
import { chainIds, choose, type Descriptor, digestOf, type Document, ownPlatform, readConfigFile, readDocument } from "./manifest.ts";
import type { SharedWork } from "./shared-work.ts";
import { readWhole, type Source } from "./source.ts";

export interface PullOptions {
  readonly containerd: Containerd;
  /** What is brought stays at least as long as this. */
  readonly lease: string;
  readonly source: Source;
  /** Under which it is found again. */
  readonly name: string;
  /** Identifies the content of an archive. Default: the digest of the manifest or index that the reference points to. */
  readonly revision?: string | undefined;
  /** See access.ts. */
  readonly proof?: string | undefined;
  /** For a private image. Its layers are shared only within this scope, so another image cannot obtain them by naming their digests. */
  readonly scope?: string | undefined;
  /** Whose pull it is, among those who share a containerd. */
  readonly agent: string;
  /** Parts that several images want. */
  readonly parts: SharedWork<void>;
  /** Of a pull that takes long, now and then. */
  readonly tell: (line: string) => void;
  readonly clock?: Clock;
}

/** What a task needs to know of an image. */
export interface KnownImage {
  /** Digest of its configuration. */
  readonly config: string;
  /** Of the topmost layer with all below it; undefined for an image without files. */
  readonly chainId: string | undefined;
}

const CONFIG = "containerd.io/gc.ref.content.config";
/** With the name of what keeps the files. */
const SNAPSHOT = "containerd.io/gc.ref.snapshot.";
/** See `PullOptions.revision`. */
const REVISION = "mesarch/revision";
/** An index may name others. */
const MAX_INDEXES = 3;
/** Of one image at a time. */
const DOWNLOADS = 4;
const TELL_MS = 10_000;
/** Containerd finds out itself how a layer of this type is compressed. */
const LAYER = "application/vnd.docker.image.rootfs.diff.tar";
const MANIFEST = "application/vnd.oci.image.manifest.v1+json";

export function imageLabels(snapshotter: string, { config, chainId }: KnownImage): Record<string, string> {
  return { [CONFIG]: config, ...(chainId !== undefined && { [SNAPSHOT + snapshotter]: chainId }) };
}

/** Undefined for what somebody else put there, and for what is kept in a way that this host does not have any more. */
export function knownImage(snapshotter: string, labels: Readonly<Record<string, string>>): KnownImage | undefined {
  const [config, chainId] = [labels[CONFIG], labels[SNAPSHOT + snapshotter]];
  const isElsewhere = chainId === undefined && Object.keys(labels).some((name) => name.startsWith(SNAPSHOT));
  return config === undefined || isElsewhere ? undefined : { config, chainId };
}

/** Images of earlier releases have no revision. They are recognized if the revision is the digest of their manifest. */
export function hasRevision({ labels, target }: Image, revision: string): boolean {
  return (labels[REVISION] ?? target?.digest) === revision;
}

export async function pull(options: PullOptions, signal: AbortSignal): Promise<KnownImage> {
  const { containerd, source, name, tell } = options;
  const { bytes, manifest, rootDigest } = await findManifest(source, signal);
  const configBytes = await readConfiguration(source, manifest.config, signal);
  const { architecture, diffIds } = readConfigFile(configBytes);
  if (diffIds.length !== manifest.layers.length)
    throw new MesarchError("invalid", "invalid image metadata: the manifest and the configuration list different numbers of layers");
  const own = ownPlatform().architecture;
  if (architecture !== "" && architecture !== own) tell(`is built for ${architecture}, but this host is ${own}`);
  await bringLayers(options, manifest.layers, diffIds, signal);

  const target = { mediaType: MANIFEST, digest: digestOf(bytes), size: bytes.length };
  for (const [blob, content] of [
    [manifest.config, configBytes],
    [target, bytes],
  ] as const) {
    await keep(options, "documents", blob, signal, async function* (offset) {
      yield content.subarray(offset);
    });
  }
  const known = { config: manifest.config.digest, chainId: scopedChain(options, diffIds).at(-1) };
  const labels = { ...imageLabels(containerd.snapshotter, known), [REVISION]: options.revision ?? rootDigest };
  const image = { name, target, labels: { ...labels, ...accessLabels(options.proof) } };
  await containerd.ask(ImagesService.create, { image }, { signal }).catch(async (error: unknown) => {
    if (!hasStatus(error, status.ALREADY_EXISTS)) throw error;
    const earlier = (await containerd.ask(ImagesService.get, { name }, { signal })).image?.labels;
    const access = accessLabels(options.proof, earlier?.[CONFIG] === known.config ? earlier : {});
    return containerd.ask(ImagesService.update, { image: { ...image, labels: { ...labels, ...access } } }, { signal });
  });
  return known;
}

async function readConfiguration(source: Source, blob: Descriptor, signal: AbortSignal, isRetry = false): Promise<Uint8Array> {
  const bytes = await readWhole(source, blob, signal);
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
): Promise<{ readonly bytes: Uint8Array; readonly manifest: Extract<Document, { kind: "manifest" }>; readonly rootDigest: string }> {
  let digest: string | undefined;
  let rootDigest: string | undefined;
  for (let depth = 0; depth <= MAX_INDEXES; depth += 1) {
    const bytes = await source.document(digest, signal);
    const document = readDocument(bytes);
    rootDigest ??= digestOf(bytes);
    if (document.kind === "manifest") return { bytes, manifest: document, rootDigest };
    digest = choose(document, ownPlatform()).digest;
  }
  throw new MesarchError("invalid", "invalid image metadata: its indexes are nested too deeply");
}

async function bringLayers(options: PullOptions, layers: readonly Descriptor[], diffIds: readonly string[], signal: AbortSignal): Promise<void> {
  const { containerd, parts, clock = systemClock, tell } = options;
  const chain = scopedChain(options, diffIds);
  const present = await countPresent(containerd, chain, signal);
  const missing = layers.slice(present);
  if (missing.length === 0) return;
  const progress = new Progress(
    missing.reduce((sum, { size }) => sum + size, 0),
    tell,
    clock,
  );
  const places = new Places(DOWNLOADS);
  const failed = new AbortController();
  using either = anySignal([signal, failed.signal]);
  const downloads = missing.map(async (layer) => {
    await places.take();
    try {
      await download(options, layer, progress, either.signal);
    } catch (error) {
      failed.abort(error);
      throw error;
    } finally {
      places.giveBack();
    }
  });
  const over = Promise.allSettled(downloads);
  try {
    for (const [at, layer] of missing.entries()) {
      await downloads[at];
      const [id, parent, diffId] = [chain[present + at]!, chain[present + at - 1], diffIds[present + at]!];
      await parts.join(id, (whole) => unpack(options, { layer, id, parent: parent ?? "", diffId }, whole), signal);
    }
  } finally {
    progress.end();
    failed.abort(new DOMException("not needed any more", "AbortError"));
    await over;
  }
}

/** Of a chain, how many from the lowest on are there. */
async function countPresent(containerd: Containerd, chain: readonly string[], signal: AbortSignal): Promise<number> {
  for (let count = chain.length; count > 0; count -= 1) if (await isThere(containerd, chain[count - 1]!, signal)) return count;
  return 0;
}

async function isThere(containerd: Containerd, key: string, signal: AbortSignal): Promise<boolean> {
  try {
    await containerd.ask(SnapshotsService.stat, { snapshotter: containerd.snapshotter, key }, { signal });
    return true;
  } catch (error) {
    if (hasStatus(error, status.NOT_FOUND)) return false;
    throw error;
  }
}

async function download(options: PullOptions, layer: Descriptor, progress: Progress, signal: AbortSignal, isRetry = false): Promise<void> {
  const { source } = options;
  try {
    await keep(options, source.name, layer, signal, async function* (offset, whole) {
      progress.add(offset);
      for await (const piece of source.read(layer, offset, whole)) {
        progress.add(piece.length);
        yield piece;
      }
    });
  } catch (error) {
    if (!(error instanceof MesarchError) || error.code !== "invalid") throw error;
    if (isRetry || source.reportCorrupt === undefined) throw new MesarchError("unavailable", `${source.name}: ${error.message}`, { cause: error });
    source.reportCorrupt(layer);
    await download(options, layer, progress, signal, true);
  }
}

type Bytes = (offset: number, signal: AbortSignal) => AsyncIterable<Uint8Array>;

/** Once for all who want it from there at the same time. */
function keep({ containerd, lease, agent, parts }: PullOptions, from: string, blob: Descriptor, signal: AbortSignal, bytes: Bytes): Promise<void> {
  const ref = `${agent} ${from} ${blob.digest}`;
  return parts.join(ref, (whole) => containerd.write(ref, blob, lease, whole, (offset) => bytes(offset, whole)), signal);
}

interface Unpacking {
  readonly layer: Descriptor;
  /** What results. */
  readonly id: string;
  /** On top of this one; empty: of nothing. */
  readonly parent: string;
  readonly diffId: string;
}

async function unpack({ containerd, lease }: PullOptions, { layer, id, parent, diffId }: Unpacking, signal: AbortSignal): Promise<void> {
  if (await isThere(containerd, id, signal)) return;
  const { snapshotter } = containerd;
  const key = `unpacking-${crypto.randomUUID()}`;
  const { mounts } = await containerd.ask(SnapshotsService.prepare, { snapshotter, key, parent, labels: {} }, { signal, lease });
  try {
    const { applied } = await containerd.askAtLeisure(DiffService.apply, { diff: { ...layer, mediaType: LAYER }, mounts }, { signal, lease });
    if (applied?.digest !== diffId) throw new MesarchError("invalid", `invalid image metadata: layer ${layer.digest} does not match ${diffId}`);
    await containerd.ask(SnapshotsService.commit, { snapshotter, key, name: id }, { signal, lease });
  } catch (error) {
    await containerd.ask(SnapshotsService.remove, { snapshotter, key }).catch(() => {});
    if (!hasStatus(error, status.ALREADY_EXISTS)) throw error;
  }
}

/** Says now and then how far it is. */
class Progress {
  readonly #total: number;
  readonly #tell: PullOptions["tell"];
  readonly #clock: Clock;
  #brought = 0;
  #cancel = (): void => {};

  constructor(total: number, tell: PullOptions["tell"], clock: Clock) {
    this.#total = total;
    this.#tell = tell;
    this.#clock = clock;
    this.#wait();
  }

  add(bytes: number): void {
    this.#brought += bytes;
  }

  end(): void {
    this.#cancel();
  }

  #wait(): void {
    this.#cancel = this.#clock.after(TELL_MS, () => {
      const [brought, total] = [this.#brought, this.#total].map((bytes) => (bytes / 1024 ** 2).toFixed(1));
      this.#tell(this.#brought < this.#total ? `${brought} of ${total} MiB downloaded` : "downloaded; unpacking");
      this.#wait();
    });
  }
}
