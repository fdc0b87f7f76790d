/** A promise-based gRPC client for containerd. */
import { existsSync } from "node:fs";
import { type Client, type ClientReadableStream, Metadata, type ServiceError, status } from "@grpc/grpc-js";
import { onAbort } from "../../util/async/abort.ts";
import { systemClock } from "../../util/async/clock.ts";
import { runWithPeriodicCheck } from "../util/periodic-check.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { connected, openClient } from "../../wire/channel.ts";
import { ContentService, WriteAction, type WriteContentRequest, type WriteContentResponse } from "../../wire/gen/containerd/content.ts";
import { IntrospectionService } from "../../wire/gen/containerd/introspection.ts";
import { LeasesService } from "../../wire/gen/containerd/leases.ts";
import type { Descriptor } from "./manifest.ts";
import { rejectsOverlay } from "./overlay-probe.ts";
import { mergeChunks } from "./source.ts";
import { callTimeout } from "../../wire/call-timeout.ts";
import { startTimeout } from "../../util/async/timeout.ts";
import { HostToolError } from "../util/host-tool-error.ts";

/** The containerd namespace that separates our objects from those of other clients. */
const NAMESPACE = "mesarch";
/** In order of preference. overlayfs stacks layers without copying and works on most file systems; native copies them. */
const SNAPSHOTTERS = ["overlayfs", "native"];
const CALL_TIMEOUT_MS = 60_000;
/** The timeout of calls whose duration grows with the image. It applies only while containerd responds to health checks. */
const LONG_CALL_TIMEOUT_MS = 3_600_000;
/** The size of a blob's chunk in one message. containerd accepts messages of up to 16 MiB. */
const CHUNK_BYTES = 1024 * 1024;
/** Leases expire, so that those of a crashed process are released. */
const LEASE_MS = 24 * 3_600_000;

interface Method<Q, A> {
  readonly path: string;
  readonly requestSerialize: (value: Q) => Buffer;
  readonly responseDeserialize: (value: Buffer) => A;
}

interface ContainerdCallOptions {
  readonly signal?: AbortSignal | undefined;
  readonly lease?: string | undefined;
}

export interface BlobWrite {
  readonly ref: string;
  readonly blob: Descriptor;
  readonly lease: string;
  readonly needsProof: boolean;
}

export class Containerd implements Disposable {
  readonly socket: string;
  readonly #client: Client;
  readonly #timeoutMs: number;
  #snapshotter = "";
  #directory: string | undefined;

  private constructor(socket: string, timeoutMs: number) {
    this.socket = socket;
    this.#timeoutMs = timeoutMs;
    this.#client = openClient(`unix:${socket}`, { kind: "local" });
  }

  /**
   * Retries until containerd responds. Rejects with the signal's reason, or with `refused` if it has no usable snapshotter.
   * `timeoutMs` is the timeout of ordinary calls.
   */
  static async connect(socket: string, signal: AbortSignal, timeoutMs = CALL_TIMEOUT_MS): Promise<Containerd> {
    const containerd = new Containerd(socket, timeoutMs);
    try {
      await connected(containerd.#client, signal);
      const { plugins } = await containerd.call(IntrospectionService.plugins, { filters: ["type==io.containerd.snapshotter.v1"] }, { signal });
      const usable = SNAPSHOTTERS.flatMap((name) => plugins.filter(({ id, initErr }) => id === name && initErr === undefined));
      const overlayRoot = usable[0]?.id === "overlayfs" ? usable[0].exports["root"] : undefined;
      if (overlayRoot !== undefined && existsSync(overlayRoot) && (await rejectsOverlay(overlayRoot, signal))) usable.shift();
      signal.throwIfAborted();
      if (usable[0] === undefined)
        throw new HostToolError("refused", `containerd at ${socket} can use neither of the snapshotters ${SNAPSHOTTERS.join(" and ")}`, {
          remedy: "Enable its native snapshotter, or move its data to a file system that supports overlay mounts.",
        });
      containerd.#snapshotter = usable[0].id;
      // The native snapshotter does not export its directory, which is beside that of the overlay snapshotter.
      const root = usable[0].exports["root"] ?? overlayRoot;
      if (root !== undefined && existsSync(root)) containerd.#directory = root;
      return containerd;
    } catch (error) {
      containerd[Symbol.dispose]();
      throw error;
    }
  }

  get snapshotter(): string {
    return this.#snapshotter;
  }

  /** A directory on the disk that holds the files of images. Undefined if it is not visible to this process. */
  get directory(): string | undefined {
    return this.#directory;
  }

  /** Makes a unary call. Rejects with a gRPC status, or the signal's reason. */
  call<Q, A>(method: Method<Q, A>, request: Q, { signal, lease }: ContainerdCallOptions = {}): Promise<A> {
    return this.#call(method, request, this.#timeoutMs, signal, lease);
  }

  /** Like `call`, for operations that may take long. */
  callLongRunning<Q, A>(method: Method<Q, A>, request: Q, { signal, lease }: ContainerdCallOptions = {}): Promise<A> {
    return this.#withHealthCheck((combined) => this.#call(method, request, LONG_CALL_TIMEOUT_MS, combined, lease), signal);
  }

  /** Aborts the work when a health check fails. This is needed because a hung containerd keeps its connections open. */
  #withHealthCheck<T>(work: (signal: AbortSignal) => Promise<T>, signal = new AbortController().signal): Promise<T> {
    const check = async (): Promise<void> => void (await this.call(IntrospectionService.plugins, { filters: [`id==${this.#snapshotter}`] }));
    return runWithPeriodicCheck(check, this.#timeoutMs / 4, work, signal, systemClock);
  }

  #call<Q, A>(method: Method<Q, A>, request: Q, timeoutMs: number, signal: AbortSignal | undefined, lease: string | undefined): Promise<A> {
    return new Promise((resolve, reject) => {
      const settle = (error: ServiceError | null, response?: A): void => {
        stopListening();
        if (error === null) resolve(response!);
        else reject(signal?.aborted ? signal.reason : error);
      };
      const { path, requestSerialize, responseDeserialize } = method;
      const options = callTimeout(timeoutMs);
      const call = this.#client.makeUnaryRequest(path, requestSerialize, responseDeserialize, request, headers(lease), options, settle);
      const stopListening = onAbort(signal, () => call.cancel());
    });
  }

  /** Makes a server-streaming call, and returns all responses. */
  async callStreaming<Q, A>({ path, requestSerialize, responseDeserialize }: Method<Q, A>, request: Q): Promise<A[]> {
    const options = callTimeout(this.#timeoutMs);
    const responses: ClientReadableStream<A> = this.#client.makeServerStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      request,
      headers(),
      options,
    );
    return responses.toArray();
  }

  /** Without a size, reads to the end of the blob. */
  async read(digest: string, offset: number = 0, size: number = 0): Promise<Uint8Array> {
    const parts = await this.callStreaming(ContentService.read, { digest, offset, size });
    return Buffer.concat(parts.map(({ data }) => data));
  }

  /**
   * Stores a blob unless it exists. `source` yields its bytes from an offset, so that an earlier write with the same `ref` is resumed.
   * A `ref` must not be used concurrently: that would block all other writes for a while.
   * With `needsProof`, all bytes must arrive under this `ref`, even if containerd has the blob in this or another namespace.
   * Rejects with a gRPC status, with `invalid` if the bytes do not match the digest, or with the error of `source`.
   */
  write(request: BlobWrite, signal: AbortSignal, source: (offset: number) => AsyncIterable<Uint8Array>): Promise<void> {
    return this.#withHealthCheck((combined) => this.#write(request, combined, source), signal);
  }

  async #write(
    { ref, blob, lease, needsProof }: BlobWrite,
    signal: AbortSignal,
    source: (offset: number) => AsyncIterable<Uint8Array>,
  ): Promise<void> {
    const { path, requestSerialize, responseDeserialize } = ContentService.write;
    const call = this.#client.makeBidiStreamRequest<WriteContentRequest, WriteContentResponse>(
      path,
      requestSerialize,
      responseDeserialize,
      headers(lease),
    );
    const stopListening = onAbort(signal, () => call.cancel());
    const responses = call[Symbol.asyncIterator]() as AsyncIterator<WriteContentResponse>;
    // containerd accepts a message that names the digest of a stored blob without looking at the bytes.
    const send = async (
      action: WriteAction,
      offset: number,
      expected: string,
      data: Uint8Array = new Uint8Array(),
    ): Promise<WriteContentResponse> => {
      call.write({ action, ref, offset, data, total: blob.size, expected });
      const stopWaiting = startTimeout(LONG_CALL_TIMEOUT_MS, () => call.cancel());
      const { value, done } = await responses.next().finally(stopWaiting);
      if (done === true) throw Object.assign(new Error("containerd closed the stream"), { code: status.UNAVAILABLE, details: "" });
      return value as WriteContentResponse;
    };
    let isProven = !needsProof;
    try {
      let { offset } = await send(WriteAction.STAT, 0, needsProof ? "" : blob.digest);
      for await (const data of mergeChunks(source(offset), CHUNK_BYTES)) ({ offset } = await send(WriteAction.WRITE, offset, "", data));
      isProven ||= (await send(WriteAction.STAT, offset, "")).digest === blob.digest;
      await send(WriteAction.COMMIT, offset, blob.digest);
    } catch (error) {
      signal.throwIfAborted();
      if (hasStatus(error, status.ALREADY_EXISTS) && isProven) return;
      if (!hasStatus(error, status.FAILED_PRECONDITION, status.ALREADY_EXISTS)) throw error;
      call.cancel();
      await this.call(ContentService.abort, { ref }).catch(() => {});
      throw new MesarchError("invalid", `the data received for ${blob.digest} does not match its digest or size`, { cause: error });
    } finally {
      stopListening();
      call.cancel();
    }
  }

  /** Objects created under a lease are not garbage-collected until the lease ends. */
  async beginLease(id: string, labels: Readonly<Record<string, string>> = {}): Promise<void> {
    const expire = new Date(Date.now() + LEASE_MS).toISOString().replace(/\.\d+/, "");
    await this.call(LeasesService.create, { id, labels: { ...labels, "containerd.io/gc.expire": expire } });
  }

  /** Protects a blob or a snapshot that was created under another lease, or may yet be. */
  async addToLease(lease: string, kind: "blob" | "snapshot", id: string, signal: AbortSignal): Promise<void> {
    const type = kind === "blob" ? "content" : `snapshots/${this.#snapshotter}`;
    await this.call(LeasesService.addResource, { id: lease, resource: { id, type } }, { signal });
  }

  /** Resolves after garbage collection has freed the space of all unreferenced objects. */
  async endLease(id: string): Promise<void> {
    await this.callLongRunning(LeasesService.delete, { id, sync: true });
  }

  /** Forces a garbage collection, which containerd would otherwise run at a time of its choosing. */
  async collectGarbage(): Promise<void> {
    const id = `mesarch-${crypto.randomUUID()}`;
    await this.beginLease(id);
    await this.endLease(id);
  }

  [Symbol.dispose](): void {
    this.#client.close();
  }
}

function headers(lease?: string): Metadata {
  const metadata = new Metadata();
  metadata.set("containerd-namespace", NAMESPACE);
  if (lease !== undefined) metadata.set("containerd-lease", lease);
  return metadata;
}

export function hasStatus(error: unknown, ...codes: readonly status[]): boolean {
  return isStatus(error) && codes.includes(error.code);
}

/** Whether the connection to containerd was lost during a call of any kind. */
export function isContainerdDisconnect(error: unknown): boolean {
  return (
    hasStatus(error, status.UNAVAILABLE, status.CANCELLED) ||
    (hasStatus(error, status.INTERNAL) && /RST_STREAM/.test((error as ServiceError).details))
  );
}

/**
 * Whether a call failed because a killed containerd left a directory at the path of the next snapshot. The failing call removes that
 * directory, so it can be retried.
 */
export function isSnapshotConflict(error: unknown): boolean {
  return isStatus(error) && /failed to rename: .*: (?:file exists|directory not empty)/.test(error.details);
}

/** Converts a gRPC status to a `MesarchError`. Returns other errors unchanged. */
export function translateContainerdError(error: unknown): unknown {
  if (!isStatus(error)) return error;
  const details = printable(error.details || error.message).slice(0, 500);
  if (/no space left on device|quota exceeded/i.test(details)) {
    return new MesarchError("exhausted", "the disk on which containerd stores images is full", {
      remedy: "Free up disk space on the agent's host.",
      cause: error,
    });
  }
  const message =
    isContainerdDisconnect(error) || error.code === status.DEADLINE_EXCEEDED ? "containerd does not answer" : `containerd reported: ${details}`;
  return new MesarchError("unavailable", message, { cause: error });
}

function isStatus(error: unknown): error is ServiceError {
  return error instanceof Error && !(error instanceof MesarchError) && typeof (error as Partial<ServiceError>).code === "number";
}
