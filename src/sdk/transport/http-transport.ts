/**
 * Streams over the HTTP API of Mesos, as protobuf: the calls are encoded so already, and it is the smaller and quicker of
 * the two. Masters of mesarch say the rest of what gRPC says in headers and on a path of their own; what those of Apache
 * Mesos do not say counts as unknown.
 */
import { MesarchError } from "../../base/errors.ts";
import { LEADER_PATH } from "../../model/sdk-http.ts";
import { LeaderView } from "../../wire/gen/mesarch/v1/cluster.ts";
import type { SchedulerItem } from "../../wire/gen/mesarch/v1/scheduler.ts";
import { httpRefusal } from "../errors.ts";
import { HttpClient, type HttpClientOptions, httpTrouble, readAnswer } from "./http-client.ts";
import { onRecords } from "./http-records.ts";
import { HttpSchedulerStream } from "./http-scheduler-stream.ts";
import { MesosLeaders } from "../discovery/mesos-leaders.ts";
import type { Ending, SchedulerStream, StreamHandlers, Transport } from "./transport.ts";

/** A master says who leads every 5 s. */
const SILENCE_MS = 15_000;

export class HttpTransport implements Transport {
  readonly #client: HttpClient;
  readonly #mesos: MesosLeaders;

  constructor(options: HttpClientOptions = {}) {
    this.#client = new HttpClient(options);
    this.#mesos = new MesosLeaders(this.#client);
  }

  subscribe(address: string, subscribe: Uint8Array, handlers: StreamHandlers<SchedulerItem>): SchedulerStream {
    return new HttpSchedulerStream(this.#client, address, subscribe, handlers);
  }

  watch(address: string, handlers: StreamHandlers<LeaderView>): () => void {
    const over = new AbortController();
    const end = (ending: Ending): void => {
      if (over.signal.aborted) return;
      over.abort();
      handlers.onEnd(ending);
    };
    const request = this.#client.open(address, { path: LEADER_PATH, silenceMs: SILENCE_MS, signal: over.signal });
    request.on("error", (error) => end({ reason: httpTrouble(error), broke: true }));
    request.on("response", (answer) => {
      if (answer.statusCode === 200) return onRecords(answer, (record) => handlers.onItem(LeaderView.decode(record)), end);
      readAnswer(answer)
        .then(({ status, text }) => {
          const refusal = httpRefusal(status, text, address);
          if (refusal !== undefined) throw refusal;
          if (status === 503) throw new Error(text);
          // It is one of Apache Mesos.
          return this.#mesos.follow(address, handlers.onItem, over.signal);
        })
        .catch((error: Error) => {
          const refusal = error instanceof MesarchError ? error : undefined;
          end({ reason: refusal === undefined ? httpTrouble(error) : `answers with an error (${refusal.message})`, broke: true, refusal });
        });
    });
    return () => over.abort();
  }

  [Symbol.dispose](): void {
    this.#client[Symbol.dispose]();
  }
}
