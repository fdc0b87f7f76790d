/** Calls the `CopyService` of other agents. */
import type { ChannelCredentials, Client } from "@grpc/grpc-js";
import type { CopyTransport, FetchAnswer, FetchRequest, Receiver, RenewAnswer, RenewRequest } from "../../core/interfaces/copy-transport.ts";
import { COPY_MESSAGES } from "../../core/model/volumes/copy-labels.ts";
import { onAbort } from "../../util/async/abort.ts";
import { backgroundClock } from "../../util/async/clock.ts";
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { openClient } from "../../wire/channel.ts";
import { CopyServiceService, type SnapshotPart } from "../../wire/gen/mesarch/v1/copies.ts";

const { fetchSnapshot, renewLease } = CopyServiceService;
const IDLE_MS = 60_000;

/** Each transfer has a connection of its own, so that renewals never wait behind its data. */
export class GrpcCopyTransport implements CopyTransport, Disposable {
  readonly #credentials: ChannelCredentials | undefined;
  /** The connections for renewals that no call is using, by address. */
  readonly #idle = new Map<string, { readonly client: Client; readonly cancel: () => void }>();
  #isClosed = false;

  constructor(credentials: ChannelCredentials | undefined) {
    this.#credentials = credentials;
  }

  async fetch<T>(request: FetchRequest, receive: Receiver<T>, signal: AbortSignal): Promise<T> {
    signal.throwIfAborted();
    const client = this.#open(request.source.address);
    const message = { ...request, snapshots: [...request.snapshots] };
    const stream = client.makeServerStreamRequest(fetchSnapshot.path, fetchSnapshot.requestSerialize, fetchSnapshot.responseDeserialize, message);
    // A failed call ends the stream before it reports its error, so only the status shows that the data is complete.
    const ended = new Promise<unknown>((resolve) => stream.on("error", resolve).on("status", () => resolve(undefined)));
    const stopListening = onAbort(signal, () => stream.cancel());
    const parts: AsyncIterator<SnapshotPart> = stream[Symbol.asyncIterator]();
    const next = async (): Promise<SnapshotPart | undefined> => {
      const { done, value } = await parts.next().catch((error: unknown) => Promise.reject(unavailable(error)));
      const error = done === true ? await ended : undefined;
      if (error !== undefined) throw unavailable(error);
      return done === true ? undefined : value;
    };
    async function* data(): AsyncIterable<Uint8Array> {
      for (let part = await next(); part !== undefined; part = await next()) yield part.data;
    }
    try {
      return await receive(checked<FetchAnswer>("fetchAnswer", (await next())?.answer), data());
    } finally {
      stopListening();
      stream.cancel();
      client.close();
    }
  }

  async renew(request: RenewRequest, signal: AbortSignal): Promise<RenewAnswer> {
    signal.throwIfAborted();
    const { address } = request.source;
    const client = this.#takeIdle(address) ?? this.#open(address);
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    const call = client.makeUnaryRequest(renewLease.path, renewLease.requestSerialize, renewLease.responseDeserialize, request, (error, response) =>
      error === null ? resolve(response) : reject(unavailable(error)),
    );
    const stopListening = onAbort(signal, () => call.cancel());
    try {
      const answer = checked<RenewAnswer>("renewAnswer", await promise);
      this.#keepIdle(address, client);
      return answer;
    } catch (error) {
      // The connection may be dead without having noticed.
      client.close();
      throw error;
    } finally {
      stopListening();
    }
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    for (const address of [...this.#idle.keys()]) this.#takeIdle(address)?.close();
  }

  /** gRPC would read these host names as schemes, and `unix:1` as the path of a socket. */
  #open(address: string): Client {
    if (/^(?:unix|dns|ipv4|ipv6):/i.test(address)) throw new MesarchError("unavailable", `${address} is not the address of a host`);
    return openClient(address, { kind: "member", credentials: this.#credentials });
  }

  #takeIdle(address: string): Client | undefined {
    const idle = this.#idle.get(address);
    idle?.cancel();
    this.#idle.delete(address);
    return idle?.client;
  }

  #keepIdle(address: string, client: Client): void {
    if (this.#isClosed || this.#idle.has(address)) return client.close();
    this.#idle.set(address, { client, cancel: backgroundClock.after(IDLE_MS, () => this.#takeIdle(address)?.close()) });
  }
}

function checked<T>(kind: keyof typeof COPY_MESSAGES, answer: unknown): T {
  if (COPY_MESSAGES[kind](answer) !== undefined) throw new MesarchError("unavailable", "its answer is invalid");
  return answer as T;
}

function unavailable(cause: unknown): MesarchError {
  return new MesarchError("unavailable", toMesarchError(cause).message, { cause });
}
