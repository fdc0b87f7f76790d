/** What we ask of containerd, each question as a promise. */
import { existsSync } from "node:fs";
import { type Client, type ClientReadableStream, Metadata, type ServiceError, status } from "@grpc/grpc-js";
import { onAbort } from "../async/abort.ts";
import { systemClock } from "../async/clock.ts";
import { whileHolds } from "../async/while-holds.ts";
import { MesarchError } from "../base/errors.ts";
import { printable } from "../base/printable.ts";
import { connected, openClient } from "../wire/channel.ts";
import { ContentService, WriteAction, type WriteContentRequest, type WriteContentResponse } from "../wire/gen/containerd/content.ts";
import { IntrospectionService } from "../wire/gen/containerd/introspection.ts";
import { LeasesService } from "../wire/gen/containerd/leases.ts";
import type { Descriptor } from "./manifest.ts";
import { rejectsOverlay } from "./overlay-probe.ts";
import { inPieces } from "./source.ts";

/** What is ours there, among what others keep in it. */
const NAMESPACE = "mesarch";
/** Layers on top of each other without copies where the disk can do that, which most can; else copies. */
const SNAPSHOTTERS = ["overlayfs", "native"];
const ANSWER_MS = 60_000;
/** For what grows with an image, as long as it answers other questions meanwhile. */
const LONG_MS = 3_600_000;
/** Of a blob in one message, of which it takes up to 16 MiB. */
const PIECE_BYTES = 1024 * 1024;
/** One of a crashed process ends by itself. */
const LEASE_MS = 24 * 3_600_000;

interface Method<Q, A> {
  readonly path: string;
  readonly requestSerialize: (value: Q) => Buffer;
  readonly responseDeserialize: (value: Buffer) => A;
}

interface Circumstances {
  readonly signal?: AbortSignal | undefined;
  readonly lease?: string | undefined;
}

export class Containerd implements Disposable {
  readonly socket: string;
  readonly #client: Client;
  readonly #answerMs: number;
  #snapshotter = "";
  #directory: string | undefined;

  private constructor(socket: string, answerMs: number) {
    this.socket = socket;
    this.#answerMs = answerMs;
    this.#client = openClient(`unix:${socket}`, { kind: "local" });
  }

  /**
   * Tries until it answers. Rejects with the signal's reason, or with `refused` if it keeps no file systems here.
   * `answerMs`: the longest time for an answer.
   */
  static async connect(socket: string, signal: AbortSignal, answerMs = ANSWER_MS): Promise<Containerd> {
    const containerd = new Containerd(socket, answerMs);
    try {
      await connected(containerd.#client, signal);
      const { plugins } = await containerd.ask(IntrospectionService.plugins, { filters: ["type==io.containerd.snapshotter.v1"] }, { signal });
      const able = SNAPSHOTTERS.flatMap((name) => plugins.filter(({ id, initErr }) => id === name && initErr === undefined));
      const overlayRoot = able[0]?.id === "overlayfs" ? able[0].exports["root"] : undefined;
      if (overlayRoot !== undefined && existsSync(overlayRoot) && (await rejectsOverlay(overlayRoot, signal))) able.shift();
      signal.throwIfAborted();
      if (able[0] === undefined)
        throw new MesarchError("refused", `containerd at ${socket} can use neither of the snapshotters ${SNAPSHOTTERS.join(" and ")}`, {
          remedy: "Enable its native snapshotter, or move its data to a file system that supports overlay mounts.",
        });
      containerd.#snapshotter = able[0].id;
      // The native snapshotter does not export its directory, which is beside that of the overlay snapshotter.
      const root = able[0].exports["root"] ?? overlayRoot;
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

  /** On the disk where it keeps the files of images; undefined if that is not seen from here. */
  get directory(): string | undefined {
    return this.#directory;
  }

  /** Rejects with a status of gRPC, or the signal's reason. */
  ask<Q, A>(method: Method<Q, A>, question: Q, { signal, lease }: Circumstances = {}): Promise<A> {
    return this.#ask(method, question, this.#answerMs, signal, lease);
  }

  /** The same of what may take long. */
  askAtLeisure<Q, A>(method: Method<Q, A>, question: Q, { signal, lease }: Circumstances = {}): Promise<A> {
    return this.#whileItAnswers((either) => this.#ask(method, question, LONG_MS, either, lease), signal);
  }

  /** One that hangs keeps its connections. */
  #whileItAnswers<T>(work: (signal: AbortSignal) => Promise<T>, signal = new AbortController().signal): Promise<T> {
    const check = async (): Promise<void> => void (await this.ask(IntrospectionService.plugins, { filters: [`id==${this.#snapshotter}`] }));
    return whileHolds(check, this.#answerMs / 4, work, signal, systemClock);
  }

  #ask<Q, A>(method: Method<Q, A>, question: Q, patienceMs: number, signal: AbortSignal | undefined, lease: string | undefined): Promise<A> {
    return new Promise((resolve, reject) => {
      const settle = (error: ServiceError | null, answer?: A): void => {
        stopListening();
        if (error === null) resolve(answer!);
        else reject(signal?.aborted ? signal.reason : error);
      };
      const { path, requestSerialize, responseDeserialize } = method;
      const options = { deadline: Date.now() + patienceMs };
      const call = this.#client.makeUnaryRequest(path, requestSerialize, responseDeserialize, question, headers(lease), options, settle);
      const stopListening = onAbort(signal, () => call.cancel());
    });
  }

  /** The same of what it answers in parts. */
  async askAll<Q, A>({ path, requestSerialize, responseDeserialize }: Method<Q, A>, question: Q): Promise<A[]> {
    const options = { deadline: Date.now() + this.#answerMs };
    const answers: ClientReadableStream<A> = this.#client.makeServerStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      question,
      headers(),
      options,
    );
    return answers.toArray();
  }

  async read(digest: string): Promise<Uint8Array> {
    const parts = await this.askAll(ContentService.read, { digest });
    return Buffer.concat(parts.map(({ data }) => data));
  }

  /**
   * Keeps a blob, unless it is there. `source` gives its bytes from an offset on, as an earlier attempt may have got that far,
   * under the same `ref`. Nobody else may use that at the same time: it would keep all others from writing for a while.
   * Rejects with a status, with `invalid` if they are not those of its digest, and as `source` does.
   */
  write(ref: string, blob: Descriptor, lease: string, signal: AbortSignal, source: (offset: number) => AsyncIterable<Uint8Array>): Promise<void> {
    return this.#whileItAnswers((either) => this.#write(ref, blob, lease, either, source), signal);
  }

  async #write(
    ref: string,
    blob: Descriptor,
    lease: string,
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
    const answers = call[Symbol.asyncIterator]() as AsyncIterator<WriteContentResponse>;
    const say = async (action: WriteAction, offset: number, data: Uint8Array = new Uint8Array()): Promise<number> => {
      call.write({ action, ref, offset, data, total: blob.size, expected: action === WriteAction.WRITE ? "" : blob.digest });
      const stopWaiting = systemClock.after(LONG_MS, () => call.cancel());
      const { value, done } = await answers.next().finally(stopWaiting);
      if (done === true) throw Object.assign(new Error("containerd closed the stream"), { code: status.UNAVAILABLE, details: "" });
      return (value as WriteContentResponse).offset;
    };
    try {
      let offset = await say(WriteAction.STAT, 0);
      for await (const data of inPieces(source(offset), PIECE_BYTES)) offset = await say(WriteAction.WRITE, offset, data);
      await say(WriteAction.COMMIT, offset);
    } catch (error) {
      signal.throwIfAborted();
      if (hasStatus(error, status.ALREADY_EXISTS)) return;
      if (!hasStatus(error, status.FAILED_PRECONDITION)) throw error;
      call.cancel();
      await this.ask(ContentService.abort, { ref }).catch(() => {});
      throw new MesarchError("invalid", `the data received for ${blob.digest} does not match its digest or size`, { cause: error });
    } finally {
      stopListening();
      call.cancel();
    }
  }

  /** What is made under a lease is not taken for garbage before that ends. */
  async beginLease(id: string): Promise<void> {
    const expire = new Date(Date.now() + LEASE_MS).toISOString().replace(/\.\d+/, "");
    await this.ask(LeasesService.create, { id, labels: { "containerd.io/gc.expire": expire } });
  }

  /** Resolves when the garbage is collected: the room of all that nothing refers to any more is free. */
  async endLease(id: string): Promise<void> {
    await this.askAtLeisure(LeasesService.delete, { id, sync: true });
  }

  /** It does so by itself at its leisure. */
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

/** It went away while we spoke, whatever was under way. */
export function isGone(error: unknown): boolean {
  return (
    hasStatus(error, status.UNAVAILABLE, status.CANCELLED) ||
    (hasStatus(error, status.INTERNAL) && /RST_STREAM/.test((error as ServiceError).details))
  );
}

/** What another containerd had begun when it was killed takes the place of the next root. Whoever meets it removes it, and fails. */
export function wasInTheWay(error: unknown): boolean {
  return isStatus(error) && /failed to rename: .*: (?:file exists|directory not empty)/.test(error.details);
}

/** A status as an error of ours; anything else as it is. */
export function inWords(error: unknown): unknown {
  if (!isStatus(error)) return error;
  const details = printable(error.details || error.message).slice(0, 500);
  if (/no space left on device|quota exceeded/i.test(details)) {
    return new MesarchError("exhausted", "the disk on which containerd stores images is full", {
      remedy: "Free up disk space on the agent's host.",
      cause: error,
    });
  }
  const message = isGone(error) || error.code === status.DEADLINE_EXCEEDED ? "containerd does not answer" : `containerd reported: ${details}`;
  return new MesarchError("unavailable", message, { cause: error });
}

function isStatus(error: unknown): error is ServiceError {
  return error instanceof Error && !(error instanceof MesarchError) && typeof (error as Partial<ServiceError>).code === "number";
}
