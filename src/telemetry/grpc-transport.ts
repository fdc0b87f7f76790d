/**
 * Replaces the transport of OpenTelemetry's gRPC exporters, so that a fault of the collector has the same effect as over HTTP. Theirs
 * reports every error as final, and keeps a failed channel, which waits up to two minutes before it connects again.
 */
import type { Socket } from "node:net";
import { type ChannelCredentials, Client, compressionAlgorithms } from "@grpc/grpc-js";
import { convertLegacyOtlpGrpcOptions } from "@opentelemetry/otlp-grpc-exporter-base";
import { acceptingIps } from "../wire/grpc-internals.ts";
import { isConnectionFailure, isRetryableOverGrpc, requestedPauseMs } from "./collector-responses.ts";
import type { Signal } from "./export-failures.ts";
import type { Transport, TransportResponse } from "./exporter-internals.ts";

type Settings = ReturnType<typeof convertLegacyOtlpGrpcOptions>;

const SERVICES: Readonly<Record<Signal, string>> = { traces: "trace.v1.Trace", metrics: "metrics.v1.Metrics", logs: "logs.v1.Logs" };

/** Makes one attempt for each batch. Like the exporters, it reads its settings from the environment, and its certificates only once. */
export class GrpcTransport implements Transport {
  readonly #path: string;
  readonly #settings: Settings;
  readonly #credentials: ChannelCredentials | Error;
  #channel: Channel | undefined;

  constructor(signal: Signal) {
    this.#path = `/opentelemetry.proto.collector.${SERVICES[signal]}Service/Export`;
    this.#settings = convertLegacyOtlpGrpcOptions({}, signal.toUpperCase());
    try {
      this.#credentials = this.#settings.credentials();
    } catch (error) {
      // Each export then fails, until the files change and the exporter is replaced.
      this.#credentials = error as Error;
    }
  }

  async send(data: Uint8Array, timeoutMs: number): Promise<TransportResponse> {
    if (this.#credentials instanceof Error) return { status: "failure", error: this.#credentials };
    const channel = (this.#channel ??= new Channel(this.#settings, this.#credentials));
    try {
      return { status: "success", data: await channel.call(this.#path, data, timeoutMs) };
    } catch (error) {
      if (isConnectionFailure(error) && channel === this.#channel) this.shutdown();
      const status = isRetryableOverGrpc(error) ? "retryable" : "failure";
      return { status, error: error as Error, retryInMillis: requestedPauseMs(error) || undefined };
    }
  }

  shutdown(): void {
    void this.#channel?.close();
    this.#channel = undefined;
  }
}

class Channel {
  readonly #settings: Settings;
  readonly #client: Client;
  readonly #calls = new Set<Promise<unknown>>();
  readonly #sockets = new Set<Socket>();
  #isClosed = false;

  constructor(settings: Settings, credentials: ChannelCredentials) {
    const track = (socket: Socket): void => {
      if (this.#isClosed) socket.destroy();
      else this.#sockets.add(socket.once("close", () => this.#sockets.delete(socket)));
    };
    this.#settings = settings;
    this.#client = new Client(settings.url, acceptingIps(credentials, track), {
      // From the shared pool, a new channel would get the failed connection of its predecessor.
      "grpc.use_local_subchannel_pool": 1,
      "grpc.enable_channelz": 0,
      "grpc.default_compression_algorithm": String(settings.compression) === "gzip" ? compressionAlgorithms.gzip : compressionAlgorithms.identity,
      "grpc.primary_user_agent": "mesarch",
    });
  }

  call(path: string, data: Uint8Array, timeoutMs: number): Promise<Buffer | undefined> {
    const unchanged = (bytes: Buffer): Buffer => bytes;
    const options = { deadline: Date.now() + timeoutMs };
    const call = new Promise<Buffer | undefined>((resolve, reject) => {
      this.#client.makeUnaryRequest(path, unchanged, unchanged, Buffer.from(data), this.#settings.metadata(), options, (error, response) =>
        error === null ? resolve(response) : reject(error),
      );
    });
    this.#calls.add(call);
    return call.finally(() => this.#calls.delete(call));
  }

  /** Waits for the calls in progress. grpc-js would keep the socket of a collector that hangs. */
  async close(): Promise<void> {
    await Promise.allSettled(this.#calls);
    this.#isClosed = true;
    this.#client.close();
    for (const socket of this.#sockets) socket.destroy();
  }
}
