/** Provides the root file systems of runs. Their images are stored, looked up and removed through containerd. */
import { chmod, statfs } from "node:fs/promises";
import { status } from "@grpc/grpc-js";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { KeyedQueue } from "../../util/async/keyed-queue.ts";
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { trustHostAuthorities } from "../../util/net/host-trust.ts";
import { diskSpaceOf, floorBytes } from "../space/reserve-policy.ts";
import { freeFraction } from "../util/free-space.ts";
import type { BlobRequest, ImageConfig, Images, ReadPeerBlob, RootFileSystem, ImageRequest } from "../../core/interfaces/images.ts";
import { digestIn, withoutDigest } from "../../core/model/images/image-pins.ts";
import { type Image, ImagesService } from "../../wire/gen/containerd/images.ts";
import { LeasesService } from "../../wire/gen/containerd/leases.ts";
import { type Info, SnapshotsService } from "../../wire/gen/containerd/snapshots.ts";
import type { Mount } from "../../wire/gen/containerd/types.ts";
import { accessProof, isolatedProof, layerScope, mayUseImage, provesAccess } from "./access.ts";
import { type Account, chargeIn, chargeLabels, NO_OWNER, NOTHING } from "./charges.ts";
import { type Containerd, hasStatus, translateContainerdError, isContainerdDisconnect, isSnapshotConflict } from "./containerd.ts";
import { ContainerdHost } from "./containerd-host.ts";
import { type BudgetOptions, ImageBudget, type Meter, readAllCharges } from "./image-budget.ts";
import { protectionRule, type Puller, removalRule, type UnusedImage } from "./image-shares.ts";
import { keptBlobs, withoutBlobLabels } from "./kept-blobs.ts";
import { PeerSource } from "./peer-source.ts";
import { readConfigFile } from "./manifest.ts";
import { configIn, hasRevision, imageLabels, type KnownImage, knownImage, pull, type PullOptions, storeImage } from "./pull.ts";
import { DOCKER_HUB, nameOf, parseReference, type Reference } from "../../core/model/images/image-reference.ts";
import { PullSlots } from "./pull-slots.ts";
import { RecentUses } from "./recent-uses.ts";
import { checkHostPaths } from "../util/host-paths.ts";
import { readSandboxCredentials } from "./sandbox-credentials.ts";
import { SharedWork } from "../util/shared-work.ts";
import { Sources, type SourcesOptions } from "./sources.ts";
import { isUpload } from "./uploaded.ts";
import { collectionExtent, isPulled } from "./collection.ts";

export interface ImagesOptions extends SourcesOptions, Pick<BudgetOptions, "unheldBytes"> {
  /** The absolute path of the directory for the agent's own containerd. It is created on first use. */
  readonly directory: string;
  /** The socket of the containerd to use, or `own`. Default: the host's containerd if there is one, or else the agent's own. */
  readonly containerd?: string | undefined;
  /** While less than this share of the disk is free, unused images are removed, except for those in `kept`. Pulled ones go earlier. */
  readonly freeShare: number;
  readonly kept?: readonly string[];
  /** If absent, no image is fetched from other agents. */
  readonly readPeer?: ReadPeerBlob;
  /** Called periodically during a slow pull. */
  readonly onProgress?: (image: string, line: string) => void;
  /** Called after each successful pull. */
  readonly onPulled?: (durationMs: number) => void;
  /** Called when unused images could not be removed. */
  readonly onPruneError: (error: unknown) => void;
  /** Overrides the socket of the host's containerd, for tests. */
  readonly hostSocket?: string;
}

const HOST_SOCKET = "/run/containerd/containerd.sock";
/** The labels of a run's snapshots. */
const [ROOT, RUN, AGENT] = ["containerd.io/gc.root", "mesarch/run", "mesarch/agent"] as const;
/** Limits the attempts of an operation that is interrupted because containerd died. */
const MAX_ATTEMPTS = 5;
const COLLECT_MS = 60_000;
const BLOB_CHUNK_BYTES = 1024 * 1024;

/** Starts no process until the first image is needed. Throws `invalid` if `kept` has an invalid reference. */
export function openImages(options: ImagesOptions): Images {
  trustHostAuthorities();
  return new ContainerdImages(options);
}

class ContainerdImages implements Images {
  readonly #options: ImagesOptions;
  readonly #clock: Clock;
  readonly #host: ContainerdHost;
  readonly #sources: Sources;
  readonly #pulls = new SharedWork<KnownImage>();
  readonly #revisions = new SharedWork<string | undefined>();
  readonly #turns = new KeyedQueue();
  readonly #slots = new PullSlots();
  readonly #budget: ImageBudget;
  readonly #uses: RecentUses;
  readonly #end = new AbortController();
  readonly #kept: readonly string[];
  /** The runs that may have a root file system. */
  readonly #runs = new Set<string>();
  /** Whether `#runs` includes the runs of earlier agent processes. */
  #hasRecoveredRuns = false;
  /** The leases of the pulls in progress. */
  readonly #leases = new Set<string>();
  #endedLeases: Promise<void> = Promise.resolve();
  #cancel = (): void => {};

  constructor(options: ImagesOptions) {
    const { directory, containerd: socket, hostSocket = HOST_SOCKET, clock = systemClock } = options;
    this.#options = options;
    this.#clock = clock;
    this.#host = new ContainerdHost({ directory, socket, hostSocket });
    this.#sources = new Sources(options);
    this.#uses = new RecentUses(clock);
    this.#budget = new ImageBudget({
      unheldBytes: options.unheldBytes,
      makeRoom: (containerd, puller, charges, measure) => this.#removeUnused(containerd, [], removalRule(puller, charges, measure)),
      clock,
    });
    this.#kept = (options.kept ?? []).map((reference) => nameOf(this.#sources.parse(reference)));
    this.#schedule();
  }

  async rootFor(runId: string, request: ImageRequest, signal: AbortSignal): Promise<RootFileSystem> {
    if (request.prefersHostRestic === true) return this.#resticRootFor(runId, request, signal);
    const given = this.#sources.parse(request.reference);
    const isFromTag = request.pin?.isFromTag === true;
    // A directory of archives has no digests.
    const reference = given.kind === "archive" && isFromTag ? this.#sources.parse(withoutDigest(request.reference)) : given;
    this.#runs.add(runOf(runId));
    const { sandbox, user } = request;
    const usesSandbox = sandbox !== undefined && reference.kind === "registry" && request.credentials === undefined;
    const { warning, ...fetched } = usesSandbox ? await readSandboxCredentials(sandbox, user) : {};
    try {
      if (reference.kind === "archive") await checkHostPaths([reference.path], signal);
      return await this.#withContainerd((containerd) => this.#rootFor(containerd, runId, reference, { ...request, ...fetched }, signal), signal);
    } catch (error) {
      signal.throwIfAborted();
      const { code, message, remedy } = toMesarchError(error);
      const note = warning !== undefined && (code === "refused" || code === "not_found") ? `; ${warning}` : "";
      const isGone = isFromTag && code === "not_found";
      const cause = isGone ? `the registry no longer has the image that the tag had when this version was deployed (${message})` : message;
      const advice = isGone ? "Push that image again, or run mesarch service apply to deploy the tag's current image." : remedy;
      throw new MesarchError(code, `image ${printable(request.reference)}: ${cause}${note}`, { remedy: advice, cause: error });
    }
  }

  configOf(runId: string): Promise<ImageConfig | undefined> {
    return this.#withContainerd(async (containerd) => {
      const { snapshotter } = containerd;
      const root = await containerd.call(SnapshotsService.stat, { snapshotter, key: `run-${runId}` }).catch(ignoreNotFound);
      const image = root?.info && knownImage(snapshotter, root.info.labels);
      return image && readConfigFile(await containerd.read(image.config)).image;
    });
  }

  digestOf(runId: string, text: string): Promise<string | undefined> {
    return this.#withContainerd(async (containerd) => {
      const { snapshotter } = containerd;
      const reference = this.#sources.parse(text);
      const root = await containerd.call(SnapshotsService.stat, { snapshotter, key: `run-${runId}` }).catch(ignoreNotFound);
      const image = root?.info && knownImage(snapshotter, root.info.labels);
      if (image === undefined || repositoryOf(reference) === undefined) return undefined;
      if (image.revision !== undefined) return image.revision;
      // An earlier release started the run. Its tag still shows the digest, unless it has been pulled again since.
      const tagged = await findImage(containerd, nameOf(reference));
      const current = tagged && knownImage(snapshotter, tagged.labels);
      return current?.config === image.config ? current.revision : undefined;
    });
  }

  async resolve({ reference: text, credentials, tenant }: Parameters<Images["resolve"]>[0], signal: AbortSignal): Promise<string | undefined> {
    const reference = this.#sources.parse(text);
    return reference.kind === "registry" && !isUpload(reference) ? this.#sources.resolve(reference, credentials, signal, tenant) : undefined;
  }

  async *readBlob({ image: name, proof, agentProof, digest, offset }: BlobRequest, signal: AbortSignal): AsyncGenerator<Uint8Array, void> {
    const image = (await this.#host.isUsed()) ? await this.#withContainerd((containerd) => findImage(containerd, name), signal) : undefined;
    if (image === undefined || !provesAccess(image.labels, proof) || !keptBlobs(image.labels).includes(digest))
      throw new MesarchError("not_found", "this agent does not have that blob");
    // The image may have been pulled with this agent's credentials, which are only for the tasks that may run here.
    const ownProof = await this.#sources.agentProof(parseReference(name, DOCKER_HUB));
    if (ownProof !== "" && ownProof !== agentProof) throw new MesarchError("not_found", "this agent has other credentials for that image");
    for (let at = offset; ; at += BLOB_CHUNK_BYTES) {
      const chunk = await this.#withContainerd((containerd) => containerd.read(digest, at, BLOB_CHUNK_BYTES), signal);
      if (chunk.length > 0) yield chunk;
      if (chunk.length < BLOB_CHUNK_BYTES) return;
    }
  }

  async release(runId: string): Promise<void> {
    // Most tasks have no image, and need not wait for containerd.
    if (this.#hasRecoveredRuns && !this.#runs.has(runId)) return;
    await this.#releaseAll((run) => run === runId, `labels."${RUN}"==${JSON.stringify(runId)}`);
    this.#runs.delete(runId);
  }

  async releaseOthers(runIds: Iterable<string>): Promise<void> {
    const present = new Set(runIds);
    // Runs in `#runs` may have started after the caller made its list.
    const isOther = (run: string): boolean => !present.has(run) && !this.#runs.has(run);
    const left = await this.#releaseAll(isOther, `labels."${AGENT}"==${JSON.stringify(this.#options.directory)}`);
    for (const runId of left) this.#runs.add(runId);
    this.#hasRecoveredRuns = true;
  }

  async prune(excluded: readonly string[]): Promise<void> {
    const names = excluded.map((reference) => nameOf(this.#sources.parse(reference)));
    if (await this.#host.isUsed()) await this.#withContainerd((containerd) => this.#removeUnused(containerd, names, () => true));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#cancel();
    this.#end.abort(new DOMException("the image store is shutting down", "AbortError"));
    await this.#host[Symbol.asyncDispose]();
  }

  /** Retries the work if containerd dies during it. containerd keeps the data that it has received, and every step is idempotent. */
  async #withContainerd<T>(work: (containerd: Containerd) => Promise<T>, signal: AbortSignal = this.#end.signal): Promise<T> {
    for (let attempt = 1; ; attempt += 1) {
      const containerd = await this.#host.getClient(signal);
      try {
        return await work(containerd);
      } catch (error) {
        if (isContainerdDisconnect(error)) await this.#host.reportLost(containerd);
        else if (!isSnapshotConflict(error)) throw translateContainerdError(error);
        if (attempt === MAX_ATTEMPTS) throw translateContainerdError(error);
      }
    }
  }

  /** A host whose restic is missing or unusable pulls the image that the task names. */
  async #resticRootFor(runId: string, request: ImageRequest, signal: AbortSignal): Promise<RootFileSystem> {
    let obstacle = "To need no image registry, install restic 0.17.1 or later on this host.";
    const reference = await this.#sources.findHostRestic(signal).catch((error: unknown) => {
      signal.throwIfAborted();
      obstacle = `The restic of this host cannot be used instead: ${toMesarchError(error).message}.`;
    });
    if (reference === undefined) {
      return this.rootFor(runId, { ...request, prefersHostRestic: false }, signal).catch((cause: unknown) => {
        signal.throwIfAborted();
        const { code, message } = toMesarchError(cause);
        throw new MesarchError(code, message, { remedy: obstacle, cause });
      });
    }
    this.#runs.add(runOf(runId));
    const own = { reference: "restic", isCached: true };
    return this.#withContainerd((containerd) => this.#rootFor(containerd, runId, reference, own, signal), signal);
  }

  async #rootFor(containerd: Containerd, runId: string, reference: Reference, request: ImageRequest, signal: AbortSignal): Promise<RootFileSystem> {
    const { snapshotter } = containerd;
    const key = `run-${runId}`;
    const repository = request.pin && repositoryOf(reference);
    const describe = async (image: KnownImage, mounts: readonly Mount[]): Promise<RootFileSystem> => ({
      ...(await this.#describe(containerd, image, mounts)),
      ...(repository !== undefined && { digest: digestIn(request.reference) ?? image.revision }),
    });
    const existing = await containerd.call(SnapshotsService.stat, { snapshotter, key }, { signal }).catch(ignoreNotFound);
    const existingImage = existing?.info && knownImage(snapshotter, existing.info.labels);
    if (existingImage !== undefined) {
      const { mounts } = await containerd.call(SnapshotsService.mounts, { snapshotter, key }, { signal });
      return describe(existingImage, mounts);
    }
    const name = nameOf(reference);
    const { isCached, credentials, owner, project } = request;
    const proof = await accessProof(reference, request);
    // Checking an archive costs only a stat, so it is done for every run.
    const revision = isCached && reference.kind === "registry" ? undefined : await this.#revisionOf(reference, request, signal);
    const labelled = { proof, repository, revision: reference.kind === "archive" ? revision : undefined };
    const pullKey = JSON.stringify([name, credentials, proof, revision, repository, owner, project, request.user?.uid, request.tenant]);
    const pullImage = (): Promise<KnownImage> =>
      this.#pulls.join(pullKey, (shared) => this.#pull(containerd, reference, request, labelled, shared), signal);
    // The image of a volume has no credentials, but the run may have it as its root already.
    const ownRoots = runId.includes("/") ? await this.#roots(containerd, `labels."${RUN}"==${JSON.stringify(runOf(runId))}`) : [];
    const mayUse = ({ labels }: Image): boolean =>
      mayUseImage(labels, reference, request, proof) || ownRoots.some((root) => configIn(root.labels) === configIn(labels));
    const account = accountOf(request);
    const named = await findImage(containerd, name, signal);
    const found = named !== undefined && mayUse(named) ? named : await this.#findUnderTag(containerd, request, signal);
    const prepare = async (known?: KnownImage): Promise<RootFileSystem> => {
      const image = known ?? (await pullImage());
      const labels = { ...imageLabels(snapshotter, image), [ROOT]: "mesarch", [RUN]: runOf(runId), [AGENT]: this.#options.directory };
      // The empty charge names the account that has used the image, when the root is released.
      Object.assign(labels, chargeLabels(account && { ...account, ...NOTHING }));
      const { mounts } = await containerd.call(SnapshotsService.prepare, { snapshotter, key, parent: image.chainId ?? "", labels }, { signal });
      // A containerd that this agent did not start may have a umask that keeps all users but root out of the root directory.
      if (containerd.directory !== undefined) await chmod(layersOf(mounts)[0]!, 0o755).catch(() => {});
      return describe(image, mounts);
    };
    const isCurrent = found !== undefined && (revision === undefined ? isCached : hasRevision(found, revision));
    const isUsable = isCurrent && mayUse(found);
    if (isUsable && repository !== undefined) await keepUnderDigest(containerd, found, repository, signal);
    return prepare(isUsable ? knownImage(snapshotter, found.labels) : undefined).catch((error: unknown) => {
      if (!hasStatus(error, status.NOT_FOUND)) throw error;
      // The image or one of its layers was just removed, or an image that shared its lower layers was removed during the pull.
      return prepare();
    });
  }

  /** For a reference with a digest: the image that is cached under its tag, if that has this digest. */
  async #findUnderTag(containerd: Containerd, { reference }: ImageRequest, signal: AbortSignal): Promise<Image | undefined> {
    const digest = digestIn(reference);
    if (digest === undefined) return undefined;
    const image = await findImage(containerd, nameOf(this.#sources.parse(withoutDigest(reference))), signal);
    return image !== undefined && hasRevision(image, digest) ? image : undefined;
  }

  /** Runs that are launched together share one request to the registry. */
  #revisionOf(reference: Reference, request: ImageRequest, signal: AbortSignal): Promise<string | undefined> {
    const { credentials, tenant } = request;
    const key = JSON.stringify([reference, credentials, tenant]);
    return this.#revisions.join(
      key,
      (shared) => this.#sources.revision(reference, credentials, shared, tenant, this.#waitReporter(reference, request)),
      signal,
    );
  }

  #waitReporter(reference: Reference, { onWait }: ImageRequest): (reason: string) => void {
    return (reason) => {
      this.#options.onProgress?.(nameOf(reference), reason);
      onWait?.(`the pull of its image ${reason}`);
    };
  }

  async #describe(containerd: Containerd, { config }: KnownImage, mounts: readonly Mount[]): Promise<RootFileSystem> {
    return {
      mounts: mounts.map(({ type, source, options }) => ({ type, source, options })),
      layers: layersOf(mounts),
      config: readConfigFile(await containerd.read(config)).image,
    };
  }

  async #pull(
    containerd: Containerd,
    reference: Reference,
    request: ImageRequest,
    { proof, ...labels }: Pick<PullOptions, "revision" | "repository"> & { readonly proof: string | undefined },
    signal: AbortSignal,
  ): Promise<KnownImage> {
    const name = nameOf(reference);
    const reportProgress = (line: string): void => this.#options.onProgress?.(name, line);
    const account = accountOf(request);
    const puller: Puller | undefined = account && { ...account, isRestricted: request.user !== undefined };
    const onWait = this.#waitReporter(reference, request);
    using _slot = puller?.isRestricted === true ? await this.#slots.acquire(puller, onWait, signal) : undefined;
    const startedAt = this.#clock.now();
    await using source = await this.#sources.open(reference, request.credentials, request.user, request.owner, request.tenant, onWait);
    const { readPeer } = this.#options;
    const [digest, peers] = [digestIn(request.reference), request.pin?.peers ?? []];
    const fromPeers =
      readPeer !== undefined && labels.repository !== undefined && digest !== undefined && peers.length > 0
        ? new PeerSource({
            image: name,
            proof: proof!,
            isolatedProof: isolatedProof(request),
            agentProof: await this.#sources.agentProof(reference).catch(() => ""),
            digest,
            peers,
            readPeer,
            registry: source,
            clock: this.#clock,
          })
        : undefined;
    const access: PullOptions["access"] = async () => {
      const isIsolated = (fromPeers ?? source).isIsolated === true;
      return { proof: isIsolated ? isolatedProof(request) : proof, scope: await layerScope(reference, request, isIsolated) };
    };
    const pullImage = (meter: Meter, combined: AbortSignal): Promise<KnownImage> =>
      this.#withLease(containerd, (lease) =>
        pull(
          {
            containerd,
            lease,
            source: fromPeers ?? source,
            name,
            ...labels,
            access,
            meter,
            agent: this.#options.directory,
            turns: this.#turns,
            reportProgress,
            clock: this.#clock,
          },
          combined,
        ),
      );
    const image = await this.#budget.run(containerd, puller, pullImage, signal);
    this.#uses.add(image.config, account ?? NO_OWNER);
    this.#options.onPulled?.(this.#clock.now() - startedAt);
    // The task needs only the digest, and does not wait for a registry that may be down.
    if (request.pin?.isFromTag === true && digest !== undefined) this.#cacheTag(containerd, name, request, (await access()).proof).catch(() => {});
    return image;
  }

  /** Other tasks then find the image under its tag, as after a pull by that tag. Only the registry can confirm that the tag is right. */
  async #cacheTag(containerd: Containerd, name: string, { reference, credentials, tenant }: ImageRequest, proof: string | undefined): Promise<void> {
    const { signal } = this.#end;
    const tagged = withoutDigest(reference);
    if ((await this.resolve({ reference: tagged, credentials, tenant }, signal)) !== digestIn(reference)) return;
    const image = await findImage(containerd, name, signal);
    if (image === undefined) return;
    await storeImage(containerd, { ...image, name: nameOf(this.#sources.parse(tagged)), labels: withoutBlobLabels(image.labels) }, proof, signal);
  }

  /** Each pull has its own lease, so that a slow pull does not keep the data of others on the disk. */
  async #withLease<T>(containerd: Containerd, work: (lease: string) => Promise<T>): Promise<T> {
    const id = `mesarch-${crypto.randomUUID()}`;
    const end = (): Promise<void> => {
      const ended = containerd.endLease(id).catch(() => {});
      this.#leases.delete(id);
      this.#endedLeases = this.#endedLeases.then(() => ended);
      return ended;
    };
    this.#leases.add(id);
    const begun = containerd.beginLease(id, { [AGENT]: this.#options.directory });
    const result = await begun
      .then(() => work(id))
      .catch(async (error: unknown) => {
        // A pull that has lost containerd is resumed. Any other stays charged until its space is free.
        if (!isContainerdDisconnect(error) && !hasStatus(error, status.DEADLINE_EXCEEDED)) await end();
        else void end();
        throw error;
      });
    // The task need not wait for the garbage collection of the blobs that are now unpacked.
    void end();
    return result;
  }

  /** Removes the selected images that no run uses, except `kept` and the `excluded` names. Resolves with whether it freed anything. */
  async #removeUnused(
    containerd: Containerd,
    excluded: readonly string[],
    isSelected: (image: UnusedImage, name: string) => boolean,
  ): Promise<boolean> {
    const kept = new Set([...this.#kept, ...excluded]);
    const { images } = await containerd.call(ImagesService.list, { filters: [] });
    const roots = await this.#roots(containerd, `labels."${RUN}"`);
    // A pull in another scope replaces the layers behind a name, so the configuration counts too.
    const used = new Set(roots.flatMap(({ parent, labels }) => [parent, configIn(labels)]));
    const removed = images.filter(({ name, labels }) => {
      const [top, config] = [knownImage(containerd.snapshotter, labels)?.chainId ?? "", configIn(labels)];
      if (kept.has(name) || used.has(top) || used.has(config)) return false;
      const account = chargeIn(labels) ?? NO_OWNER;
      return isSelected({ account, recentUsers: this.#uses.usersOf(config, account) }, name);
    });
    for (const { name } of removed) await containerd.call(ImagesService.delete, { name }).catch(ignoreNotFound);
    // The data of a failed pull is kept until its lease has ended.
    await this.#endedLeases;
    // A pull during which the agent or containerd died has left its lease.
    const { leases } = await containerd.call(LeasesService.list, { filters: [`labels."${AGENT}"==${JSON.stringify(this.#options.directory)}`] });
    const abandoned = leases.filter(({ id }) => !this.#leases.has(id));
    for (const { id } of abandoned) await containerd.endLease(id).catch(ignoreNotFound);
    await containerd.collectGarbage();
    return removed.length + abandoned.length > 0;
  }

  /** Removes the snapshots that match both `filter` and `shouldRelease`. Returns the runs that match only `filter`. */
  async #releaseAll(shouldRelease: (runId: string) => boolean, filter: string): Promise<string[]> {
    if (!(await this.#host.isUsed())) return [];
    return this.#withContainerd(async (containerd) => {
      const roots = (await this.#roots(containerd, filter)).map((root) => ({ ...root, run: root.labels[RUN] ?? "" }));
      const [released, others] = [roots.filter(({ run }) => shouldRelease(run)), roots.filter(({ run }) => !shouldRelease(run))];
      for (const { name, labels } of released) {
        this.#uses.add(configIn(labels), chargeIn(labels) ?? NO_OWNER);
        await containerd.call(SnapshotsService.remove, { snapshotter: containerd.snapshotter, key: name }).catch(ignoreNotFound);
      }
      // The termination of a task need not wait for garbage collection.
      if (released.length > 0) containerd.collectGarbage().catch(() => {});
      return others.map(({ run }) => run);
    });
  }

  async #roots(containerd: Containerd, filter: string): Promise<Info[]> {
    const responses = await containerd.callStreaming(SnapshotsService.list, { snapshotter: containerd.snapshotter, filters: [filter] });
    return responses.flatMap(({ info }) => info);
  }

  #schedule(): void {
    this.#cancel = this.#clock.after(COLLECT_MS, () => {
      void this.#collect()
        .catch((error: unknown) => this.#end.signal.aborted || this.#options.onPruneError(error))
        .then(() => this.#end.signal.aborted || this.#schedule());
    });
  }

  async #collect(): Promise<void> {
    if (!(await this.#host.isUsed())) return;
    const { directory } = await this.#host.getClient(this.#end.signal);
    this.#uses.forgetOld();
    const disk = directory === undefined ? undefined : await statfs(directory);
    if (disk === undefined) return;
    const space = diskSpaceOf(disk);
    const extent = collectionExtent(freeFraction(disk), this.#options.freeShare, space.available < floorBytes(space));
    if (extent === "none") return;
    if (extent === "all") return this.prune([]);
    await this.#withContainerd(async (containerd) => {
      const isProtected = protectionRule(await readAllCharges(containerd), space.available);
      await this.#removeUnused(containerd, [], (image, name) => !isProtected(image) && (extent === "old" || isPulled(name)));
    });
  }
}

function accountOf({ owner, project }: ImageRequest): Account | undefined {
  return owner === undefined ? undefined : { owner, project };
}

async function findImage(containerd: Containerd, name: string, signal?: AbortSignal): Promise<Image | undefined> {
  return (await containerd.call(ImagesService.get, { name }, { signal }).catch(ignoreNotFound))?.image;
}

/** Returns undefined for an archive, and for an uploaded image, which the cluster keeps on several hosts anyway. */
function repositoryOf(reference: Reference): string | undefined {
  return reference.kind === "registry" && !isUpload(reference) ? `${reference.registry}/${reference.repository}` : undefined;
}

/** A later pull of the tag then does not remove the image. */
async function keepUnderDigest(containerd: Containerd, image: Image, repository: string, signal: AbortSignal): Promise<void> {
  const digest = knownImage(containerd.snapshotter, image.labels)?.revision;
  const name = `${repository}@${digest}`;
  if (digest === undefined || image.name === name) return;
  await containerd.call(ImagesService.create, { image: { ...image, name } }, { signal }).catch((error: unknown) => {
    if (!hasStatus(error, status.ALREADY_EXISTS)) throw error;
  });
}

/** A run can have several root file systems, whose ids have the form `<run id>/<suffix>`. */
function runOf(runId: string): string {
  return runId.split("/", 1)[0]!;
}

/** Ignores NOT_FOUND, and rethrows other errors. */
function ignoreNotFound(error: unknown): undefined {
  if (!hasStatus(error, status.NOT_FOUND)) throw error;
}

function layersOf(mounts: readonly Mount[]): string[] {
  return mounts.flatMap(({ type, source, options }) => {
    if (type !== "overlay") return [source];
    const directories = (name: string): string[] =>
      options.flatMap((option) => (option.startsWith(`${name}=`) ? option.slice(name.length + 1).split(":") : []));
    return [...directories("upperdir"), ...directories("lowerdir")];
  });
}
