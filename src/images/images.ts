/** Root file systems of runs: the images they are made of are kept, found and removed here, by containerd. */
import { chmod, statfs } from "node:fs/promises";
import { status } from "@grpc/grpc-js";
import { type Clock, systemClock } from "../async/clock.ts";
import { whileHolds } from "../async/while-holds.ts";
import { MesarchError, toMesarchError } from "../base/errors.ts";
import { printable } from "../base/printable.ts";
import { trustHostAuthorities } from "../egress/host-trust.ts";
import { checkRoom, scarcest } from "../files/free-room.ts";
import type { Images, RootFileSystem, WantedImage } from "../ports/images.ts";
import { ImagesService } from "../wire/gen/containerd/images.ts";
import { type Info, SnapshotsService } from "../wire/gen/containerd/snapshots.ts";
import type { Mount } from "../wire/gen/containerd/types.ts";
import { accessProof, privateScope, provesAccess } from "./access.ts";
import { type Containerd, hasStatus, inWords, isGone, wasInTheWay } from "./containerd.ts";
import { ContainerdHost } from "./containerd-host.ts";
import { readConfigFile } from "./manifest.ts";
import { hasRevision, imageLabels, type KnownImage, knownImage, pull, type PullOptions } from "./pull.ts";
import { nameOf, type Reference } from "./reference.ts";
import { readSandboxCredentials } from "./sandbox-credentials.ts";
import { SharedWork } from "./shared-work.ts";
import { Sources, type SourcesOptions } from "./sources.ts";

export interface ImagesOptions extends SourcesOptions {
  /** For a containerd of its own; absolute, made when it is needed. */
  readonly directory: string;
  /** Socket of the containerd to use, or `own`. Default: the host's if there is one, else its own. */
  readonly containerd?: string | undefined;
  /** While less than this share of the disk is free, images that no run uses are removed, but for the `kept` ones. */
  readonly freeShare: number;
  readonly kept?: readonly string[];
  /** Of one that takes long to come, now and then. */
  readonly onProgress?: (image: string, line: string) => void;
  /** Called after each successful pull. */
  readonly onPulled?: (durationMs: number) => void;
  /** Unused ones could not be removed. */
  readonly onProblem: (error: unknown) => void;
  /** Where the containerd of a host listens; for tests. */
  readonly hostSocket?: string;
}

const HOST_SOCKET = "/run/containerd/containerd.sock";
/** Labels of the file systems of runs. */
const [ROOT, RUN, AGENT] = ["containerd.io/gc.root", "mesarch/run", "mesarch/agent"] as const;
/** How often work is taken up again when containerd went away under it. */
const MAX_ATTEMPTS = 5;
const LOOK_AT_DISK_MS = 1_000;
const COLLECT_MS = 60_000;

/** Starts nothing before the first image is wanted. Throws `invalid` for a `kept` one that is none. */
export function openImages(options: ImagesOptions): Images {
  trustHostAuthorities();
  return new ContainerdImages(options);
}

interface Lease {
  readonly id: string;
  readonly begun: Promise<void>;
  users: number;
}

class ContainerdImages implements Images {
  readonly #options: ImagesOptions;
  readonly #clock: Clock;
  readonly #host: ContainerdHost;
  readonly #sources: Sources;
  readonly #pulls = new SharedWork<KnownImage>();
  readonly #revisions = new SharedWork<string | undefined>();
  readonly #parts = new SharedWork<void>();
  readonly #end = new AbortController();
  readonly #kept: readonly string[];
  /** Runs that have a root here, or may have. */
  readonly #runs = new Set<string>();
  /** Whether those of earlier processes are among them. */
  #knowsAll = false;
  /** Of all pulls that overlap, as they share layers. */
  #lease: Lease | undefined;
  #cancel = (): void => {};

  constructor(options: ImagesOptions) {
    const { directory, containerd: socket, hostSocket = HOST_SOCKET, clock = systemClock } = options;
    this.#options = options;
    this.#clock = clock;
    this.#host = new ContainerdHost({ directory, socket, hostSocket });
    this.#sources = new Sources(options);
    this.#kept = (options.kept ?? []).map((reference) => nameOf(this.#sources.parse(reference)));
    this.#schedule();
  }

  async rootFor(runId: string, wanted: WantedImage, signal: AbortSignal): Promise<RootFileSystem> {
    const reference = this.#sources.parse(wanted.reference);
    this.#runs.add(runOf(runId));
    const { sandbox, user } = wanted;
    const usesSandbox = sandbox !== undefined && reference.kind === "registry" && wanted.credentials === undefined;
    const { warning, ...fetched } = usesSandbox ? await readSandboxCredentials(sandbox, user) : {};
    try {
      return await this.#insist((containerd) => this.#rootFor(containerd, runId, reference, { ...wanted, ...fetched }, signal), signal);
    } catch (error) {
      signal.throwIfAborted();
      const { code, message, remedy } = toMesarchError(error);
      const note = warning !== undefined && (code === "refused" || code === "not_found") ? `; ${warning}` : "";
      throw new MesarchError(code, `image ${printable(wanted.reference)}: ${message}${note}`, { remedy, cause: error });
    }
  }

  async release(runId: string): Promise<void> {
    // Most tasks have none, and need not wait for containerd.
    if (this.#knowsAll && !this.#runs.has(runId)) return;
    await this.#releaseAll((run) => run === runId, `labels."${RUN}"==${JSON.stringify(runId)}`);
    this.#runs.delete(runId);
  }

  async releaseOthers(runIds: Iterable<string>): Promise<void> {
    const present = new Set(runIds);
    // Others may have come meanwhile.
    const isOther = (run: string): boolean => !present.has(run) && !this.#runs.has(run);
    const left = await this.#releaseAll(isOther, `labels."${AGENT}"==${JSON.stringify(this.#options.directory)}`);
    for (const runId of left) this.#runs.add(runId);
    this.#knowsAll = true;
  }

  async prune(excluded: readonly string[]): Promise<void> {
    const kept = new Set([...this.#kept, ...excluded.map((reference) => nameOf(this.#sources.parse(reference)))]);
    if (!(await this.#host.isUsed())) return;
    await this.#insist(async (containerd) => {
      const { images } = await containerd.ask(ImagesService.list, {});
      const used = new Set((await this.#roots(containerd, `labels."${RUN}"`)).map(({ parent }) => parent));
      const unused = images.filter(({ name, labels }) => !kept.has(name) && !used.has(knownImage(containerd.snapshotter, labels)?.chainId ?? ""));
      for (const { name } of unused) await containerd.ask(ImagesService.delete, { name }).catch(unlessMissing);
      await containerd.collectGarbage();
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#cancel();
    this.#end.abort(new DOMException("the image store is shutting down", "AbortError"));
    await this.#host[Symbol.asyncDispose]();
  }

  /** Also when containerd dies meanwhile: what it has got by then is kept, and all steps may be repeated. */
  async #insist<T>(work: (containerd: Containerd) => Promise<T>, signal: AbortSignal = this.#end.signal): Promise<T> {
    for (let attempt = 1; ; attempt += 1) {
      const containerd = await this.#host.reach(signal);
      try {
        return await work(containerd);
      } catch (error) {
        if (isGone(error)) await this.#host.lost(containerd);
        else if (!wasInTheWay(error)) throw inWords(error);
        if (attempt === MAX_ATTEMPTS) throw inWords(error);
      }
    }
  }

  async #rootFor(containerd: Containerd, runId: string, reference: Reference, wanted: WantedImage, signal: AbortSignal): Promise<RootFileSystem> {
    const { snapshotter } = containerd;
    const key = `run-${runId}`;
    const made = await containerd.ask(SnapshotsService.stat, { snapshotter, key }, { signal }).catch(unlessMissing);
    const before = made?.info && knownImage(snapshotter, made.info.labels);
    if (before !== undefined) {
      const { mounts } = await containerd.ask(SnapshotsService.mounts, { snapshotter, key }, { signal });
      return this.#describe(containerd, before, mounts);
    }
    const name = nameOf(reference);
    const { isCached, credentials, user } = wanted;
    const proof = await accessProof(reference, wanted);
    // Checking an archive costs only a stat, so it is done for every run.
    const revision = isCached && reference.kind === "registry" ? undefined : await this.#revisionOf(reference, credentials, signal);
    const labelled = { proof, revision: reference.kind === "archive" ? revision : undefined };
    const pullKey = JSON.stringify([name, credentials, proof, revision]);
    const bring = (): Promise<KnownImage> => this.#pulls.join(pullKey, (whole) => this.#pull(containerd, reference, wanted, labelled, whole), signal);
    const found = (await containerd.ask(ImagesService.get, { name }, { signal }).catch(unlessMissing))?.image;
    const prepare = async (known?: KnownImage): Promise<RootFileSystem> => {
      const image = known ?? (await bring());
      const labels = { ...imageLabels(snapshotter, image), [ROOT]: "mesarch", [RUN]: runOf(runId), [AGENT]: this.#options.directory };
      const { mounts } = await containerd.ask(SnapshotsService.prepare, { snapshotter, key, parent: image.chainId ?? "", labels }, { signal });
      // A containerd that this agent did not start may have a umask that keeps all users but root out of the root directory.
      if (containerd.directory !== undefined) await chmod(layersOf(mounts)[0]!, 0o755).catch(() => {});
      return this.#describe(containerd, image, mounts);
    };
    const isCurrent = found !== undefined && (revision === undefined ? isCached : hasRevision(found, revision));
    const isUsable = isCurrent && (user === undefined || provesAccess(found.labels, proof));
    return prepare(isUsable ? knownImage(snapshotter, found.labels) : undefined).catch((error: unknown) => {
      if (!hasStatus(error, status.NOT_FOUND)) throw error;
      // Somebody removed it just now, or a part of it; or, while it was brought, an image that had its lower layers.
      return prepare();
    });
  }

  /** Runs that are launched together share one request to the registry. */
  #revisionOf(reference: Reference, credentials: string | undefined, signal: AbortSignal): Promise<string | undefined> {
    const key = JSON.stringify([reference, credentials]);
    return this.#revisions.join(key, (whole) => this.#sources.revision(reference, credentials, whole), signal);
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
    wanted: WantedImage,
    labels: Pick<PullOptions, "proof" | "revision">,
    signal: AbortSignal,
  ): Promise<KnownImage> {
    const { directory } = containerd;
    const checkDisk = async (): Promise<void> => (directory === undefined ? undefined : checkRoom(directory));
    const name = nameOf(reference);
    const tell = (line: string): void => this.#options.onProgress?.(name, line);
    const startedAt = this.#clock.now();
    await using source = await this.#sources.open(reference, wanted.credentials, wanted.user);
    const scope = await privateScope(reference, wanted);
    const bring = (either: AbortSignal): Promise<KnownImage> =>
      this.#leased(containerd, (lease) =>
        pull(
          { containerd, lease, source, name, ...labels, scope, agent: this.#options.directory, parts: this.#parts, tell, clock: this.#clock },
          either,
        ),
      );
    const image = await whileHolds(checkDisk, LOOK_AT_DISK_MS, bring, signal, this.#clock);
    this.#options.onPulled?.(this.#clock.now() - startedAt);
    return image;
  }

  async #leased<T>(containerd: Containerd, work: (lease: string) => Promise<T>): Promise<T> {
    const id = `mesarch-${crypto.randomUUID()}`;
    const lease = (this.#lease ??= { id, begun: containerd.beginLease(id), users: 0 });
    lease.users += 1;
    try {
      await lease.begun;
      return await work(lease.id);
    } finally {
      lease.users -= 1;
      if (lease.users === 0) {
        this.#lease = undefined;
        // The task need not wait until the layers are removed that are unpacked now.
        containerd.endLease(lease.id).catch(() => {});
      }
    }
  }

  /** Of all that the filter finds. Resolves with the runs that keep theirs. */
  async #releaseAll(isMeant: (runId: string) => boolean, filter: string): Promise<string[]> {
    if (!(await this.#host.isUsed())) return [];
    return this.#insist(async (containerd) => {
      const roots = (await this.#roots(containerd, filter)).map(({ name, labels }) => ({ name, run: labels[RUN] ?? "" }));
      const [meant, others] = [roots.filter(({ run }) => isMeant(run)), roots.filter(({ run }) => !isMeant(run))];
      for (const { name } of meant)
        await containerd.ask(SnapshotsService.remove, { snapshotter: containerd.snapshotter, key: name }).catch(unlessMissing);
      // The end of a task need not wait for it.
      if (meant.length > 0) containerd.collectGarbage().catch(() => {});
      return others.map(({ run }) => run);
    });
  }

  async #roots(containerd: Containerd, filter: string): Promise<Info[]> {
    const answers = await containerd.askAll(SnapshotsService.list, { snapshotter: containerd.snapshotter, filters: [filter] });
    return answers.flatMap(({ info }) => info);
  }

  #schedule(): void {
    this.#cancel = this.#clock.after(COLLECT_MS, () => {
      void this.#collect()
        .catch((error: unknown) => this.#end.signal.aborted || this.#options.onProblem(error))
        .then(() => this.#end.signal.aborted || this.#schedule());
    });
  }

  async #collect(): Promise<void> {
    if (!(await this.#host.isUsed())) return;
    const { directory } = await this.#host.reach(this.#end.signal);
    if (directory !== undefined && scarcest(await statfs(directory)) < this.#options.freeShare) await this.prune([]);
  }
}

/** Also of one that has several. */
function runOf(runId: string): string {
  return runId.split("/", 1)[0]!;
}

/** What does not exist is as good as removed. */
function unlessMissing(error: unknown): undefined {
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
