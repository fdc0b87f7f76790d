/**
 * A transport over the Mesos HTTP API. It uses protobuf, because the calls are already encoded that way and it is smaller and
 * faster than JSON. A mesarch master provides the additional information of the gRPC API in headers and on a separate path.
 * With Apache Mesos, that information is treated as unknown.
 */
import { MesarchError } from "../../util/base/errors.ts";
import { isOtherCaError } from "../../util/base/connection-errors.ts";
import type { RenewableIdentity } from "../../core/interfaces/identities.ts";
import { LEADER_PATH, WATCH_HEADER } from "../../core/model/sdk-http.ts";
import { LONGEST_ATTEMPT_MS } from "../../wire/connect-timeouts.ts";
import { LeaderView, WatchRequest } from "../../wire/gen/mesarch/v1/cluster.ts";
import type { SchedulerItem } from "../../wire/gen/mesarch/v1/scheduler.ts";
import { httpRefusal } from "../errors.ts";
import { HttpClient, type HttpClientOptions, describeHttpError, readResponse, SilenceError, limitSilence } from "./http-client.ts";
import { onRecords } from "./http-records.ts";
import { HttpSchedulerStream } from "./http-scheduler-stream.ts";
import { MesosLeaders } from "../discovery/mesos-leaders.ts";
import { renewingWatch } from "./renewing-watch.ts";
import type { Ending, SchedulerStream, StreamHandlers, Transport } from "./transport.ts";
import { AttemptTimeouts } from "../../util/async/attempt-timeouts.ts";

/** A master reports the leader every 5 s. */
const IDLE_TIMEOUT_MS = 15_000;

export class HttpTransport implements Transport {
  readonly #client: HttpClient;
  readonly #mesos: MesosLeaders;
  readonly #identity: RenewableIdentity | undefined;
  readonly #timeouts: AttemptTimeouts = new AttemptTimeouts(IDLE_TIMEOUT_MS, LONGEST_ATTEMPT_MS);

  constructor(options: HttpClientOptions = {}, identity?: RenewableIdentity) {
    this.#identity = identity;
    this.#client = new HttpClient(options);
    this.#mesos = new MesosLeaders(this.#client);
  }

  subscribe(address: string, subscribe: Uint8Array, handlers: StreamHandlers<SchedulerItem>): SchedulerStream {
    return new HttpSchedulerStream(this.#client, address, subscribe, handlers);
  }

  watch(address: string, handlers: StreamHandlers<LeaderView>): () => void {
    return renewingWatch((request, inner) => this.#openWatch(address, request, inner), handlers, this.#identity);
  }

  #openWatch(address: string, watch: WatchRequest, handlers: StreamHandlers<LeaderView>): () => void {
    const headers: Record<string, string> =
      watch.held === undefined ? {} : { [WATCH_HEADER]: Buffer.from(WatchRequest.encode(watch).finish()).toString("base64") };
    const closed = new AbortController();
    const end = (ending: Ending): void => {
      if (closed.signal.aborted) return;
      closed.abort();
      handlers.onEnd(ending);
    };
    const request = this.#client.open(address, { path: LEADER_PATH, headers, silenceMs: 0, signal: closed.signal });
    const attempt = this.#timeouts.begin(address);
    const cancelAttemptLimit = limitSilence(request, attempt.timeoutMs);
    request.on("error", (error) => {
      attempt.end({ timedOut: error instanceof SilenceError });
      end({ reason: describeHttpError(error), broke: true, hasOtherCa: isOtherCaError(error.message) });
    });
    request.on("response", (response) => {
      attempt.end({ timedOut: false });
      cancelAttemptLimit();
      limitSilence(request, IDLE_TIMEOUT_MS);
      if (response.statusCode === 200) return onRecords(response, (record) => handlers.onItem(LeaderView.decode(record)), end);
      readResponse(response)
        .then(({ status, text }) => {
          const refusal = httpRefusal(status, text, address);
          if (refusal !== undefined) throw refusal;
          if (status === 503) throw new Error(text);
          // This is an Apache Mesos master.
          return this.#mesos.follow(address, handlers.onItem, closed.signal);
        })
        .catch((error: Error) => {
          const refusal = error instanceof MesarchError ? error : undefined;
          end({ reason: refusal === undefined ? describeHttpError(error) : `answers with an error (${refusal.message})`, broke: true, refusal });
        });
    });
    return () => closed.abort();
  }

  [Symbol.dispose](): void {
    this.#client[Symbol.dispose]();
  }
}
