/** The transports from a framework to a master, behind one interface, so that the same tests run over each of them. */
import { Agent, type IncomingMessage, request } from "node:http";
import type { Answer } from "../../src/api/master/scheduler-sessions.ts";
import { LeaderViews } from "../../src/api/master/leader-views.ts";
import { systemClock } from "../../src/util/async/clock.ts";
import { openMasterHttp } from "../../src/api/http/master-server.ts";
import { ANONYMOUS } from "../../src/core/model/access/caller.ts";
import { SchedulerCalls, SchedulerEvents, SchedulerServiceService } from "../../src/wire/gen/mesarch/v1/scheduler.ts";
import { Call, Event } from "../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { decodeJson, encodeJson } from "../../src/wire/json/index.ts";
import { RecordDecoder } from "../../src/wire/recordio.ts";
import type { Rig } from "../hostile/rig.ts";
import { Collector } from "./collector.ts";

export interface CallStatus {
  readonly code: number;
  readonly message: string;
  /** The redirect target, from a master that is not the leader. */
  readonly location?: string;
}

/** The framework's side of a subscription. */
export class Stream {
  readonly events = new Collector<Event>();
  /** Set if the subscription was rejected. */
  refusal: CallStatus | undefined;
  /** The stream id that calls must send. */
  id = "";
  ended = false;
  leave: () => void = () => {};

  refuse(refusal: CallStatus): void {
    this.refusal = refusal;
    this.end();
  }

  end(): void {
    this.ended = true;
    this.events.add({ type: undefined });
  }
}

export interface SchedulerTransport extends Disposable {
  subscribe(call: Call): Stream;
  /** `stream`: the stream id to send, if any. */
  call(call: Call, stream: string | undefined): Promise<CallStatus>;
}

export const schedulerTransports: Readonly<Record<string, (rig: Rig) => SchedulerTransport | Promise<SchedulerTransport>>> = {
  "in process": inProcess,
  gRPC: overGrpc,
  "HTTP and JSON": ({ http }) => overHttp(http, "application/json"),
  "HTTP and protobuf": ({ http }) => overHttp(http, "application/x-protobuf"),
  "HTTP, relayed by a standby": relayed,
};

function inProcess({ master: { schedulers } }: Rig): SchedulerTransport {
  return {
    subscribe: (call) => {
      const stream = new Stream();
      const end = (): void => stream.end();
      const opened = schedulers.subscribe({ call }, ANONYMOUS, { event: stream.events.add, notLeading: () => {}, close: end, abort: end });
      stream.id = opened.id;
      stream.leave = () => opened.closed(false);
      return stream;
    },
    call: async (call, subscription) => {
      const response = await new Promise<Answer>((resolve) => schedulers.call({ call, subscription, traceparent: "" }, ANONYMOUS, 0, resolve));
      return response.kind === "status" ? resultOf(response) : { code: 0, message: response.kind };
    },
    [Symbol.dispose]: () => {},
  };
}

function overGrpc(rig: Rig): SchedulerTransport {
  const open = (call: Call, subscription?: string) => {
    const sent = rig.client().makeBidiStreamRequest(SchedulerServiceService.session.path, (bytes: Buffer) => bytes, SchedulerEvents.decode);
    sent.on("error", () => {});
    sent.write(
      Buffer.from(SchedulerCalls.encode({ calls: [{ number: 1, call, traceparent: "", epoch: undefined, told: undefined, subscription }] }).finish()),
    );
    return sent;
  };
  return {
    subscribe: (call) => {
      const stream = new Stream();
      const sent = open(call);
      sent.on("data", ({ items }: SchedulerEvents) => {
        for (const { item, subscription } of items) {
          if (subscription !== undefined) stream.id = subscription;
          if (item?.$case === "event") stream.events.add(item.value);
        }
      });
      sent.on("status", () => stream.end());
      stream.leave = () => sent.cancel();
      return stream;
    },
    call: (call, subscription) =>
      new Promise((resolve) => {
        const sent = open(call, subscription);
        sent.on("data", ({ items }: SchedulerEvents) => {
          for (const { item } of items) if (item?.$case === "reply") resolve(resultOf(item.value));
          sent.end();
        });
      }),
    [Symbol.dispose]: () => {},
  };
}

async function relayed({ address, http: port, telemetry: { log } }: Rig): Promise<SchedulerTransport> {
  const views = new LeaderViews("m2", systemClock);
  views.leaderIs({ master: "m1", address, epoch: { generation: 1, revision: 1 }, http: { hostname: "127.0.0.1", ip: "127.0.0.1", port } });
  const listen = { host: "127.0.0.1", port: 0 };
  const standby = await openMasterHttp({
    listen,
    hostname: "127.0.0.1",
    relay: true,
    log,
    services: () => ({ views, schedulers: undefined as never }),
  });
  const transport = overHttp(standby.port, "application/json");
  const dispose = (): void => {
    transport[Symbol.dispose]();
    standby.close();
    views.close();
  };
  return { ...transport, [Symbol.dispose]: dispose };
}

/** Connects to the master on this port. `always`: headers to add to every request. */
export function overHttp(
  port: number,
  type: "application/json" | "application/x-protobuf",
  always: Readonly<Record<string, string>> = {},
): SchedulerTransport {
  const agent = new Agent({ keepAlive: true });
  const isJson = type === "application/json";
  const send = (call: Call, headers: Record<string, string>, onResponse: (response: IncomingMessage) => void): (() => void) => {
    const sent = request(
      {
        agent,
        port,
        host: "127.0.0.1",
        method: "POST",
        path: "/api/v1/scheduler",
        headers: { "content-type": type, accept: type, ...always, ...headers },
      },
      onResponse,
    );
    sent.on("error", () => {}).end(isJson ? encodeJson(Call, call) : Call.encode(call).finish());
    return () => sent.destroy();
  };
  return {
    subscribe: (call) => {
      const stream = new Stream();
      stream.leave = send(call, {}, (response) => {
        if (response.statusCode !== 200) return void textOf(response).then((refusal) => stream.refuse(refusal));
        stream.id = String(response.headers["mesos-stream-id"]);
        const records = new RecordDecoder(2 ** 24);
        response.on("error", () => {}).on("close", () => stream.end());
        response.on("data", (chunk: Buffer) => {
          for (const record of records.push(chunk)) stream.events.add(isJson ? decodeJson(Event, record) : Event.decode(record));
        });
      });
      return stream;
    },
    call: (call, subscription) =>
      new Promise(
        (resolve) => void send(call, subscription === undefined ? {} : { "Mesos-Stream-Id": subscription }, (response) => resolve(textOf(response))),
      ),
    [Symbol.dispose]: () => agent.destroy(),
  };
}

const resultOf = ({ code, message }: CallStatus): CallStatus => ({ code, message });

async function textOf(response: IncomingMessage): Promise<CallStatus> {
  let message = "";
  for await (const chunk of response) message += String(chunk);
  const { location } = response.headers;
  return { code: response.statusCode!, message, ...(location === undefined ? {} : { location }) };
}
