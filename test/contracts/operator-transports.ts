/** The transports of the operator API behind one interface, so that the same tests run on each. */
import { type IncomingMessage, request } from "node:http";
import { buffer } from "node:stream/consumers";
import { ANONYMOUS } from "../../src/core/model/access/caller.ts";
import { MesosOperatorItem, MesosOperatorServiceService } from "../../src/wire/gen/mesarch/v1/mesos_operator.ts";
import { Call, Call_Type, Event, Event_Type, Response } from "../../src/wire/gen/mesos/v1/master/master.ts";
import { decodeJson, encodeJson } from "../../src/wire/json/index.ts";
import { RecordDecoder } from "../../src/wire/recordio.ts";
import type { Rig } from "../hostile/rig.ts";
import { Collector } from "../support/collector.ts";
import { merged } from "../support/merged.ts";

export interface OperatorResult {
  readonly code: number;
  readonly message: string;
  readonly response?: Response;
}

/** The events that an operator receives, with the parts of SUBSCRIBED merged into one event. */
export class EventStream {
  readonly events = new Collector<Event>();
  ended = false;
  leave: () => void = () => {};
  #snapshot: Event[] = [];

  readonly receive = (event: Event): void => {
    if (event.type === Event_Type.SUBSCRIBED) return void this.#snapshot.push(event);
    if (this.#snapshot.length > 0) this.events.add(merged(this.#snapshot));
    this.#snapshot = [];
    this.events.add(event);
  };

  readonly end = (): void => {
    this.ended = true;
    this.events.add({ type: undefined });
  };
}

export interface OperatorTransport {
  call(call: Partial<Call>): Promise<OperatorResult>;
  subscribe(): EventStream;
}

export const operatorTransports: Readonly<Record<string, (rig: Rig) => OperatorTransport>> = {
  "in process": inProcess,
  gRPC: overGrpc,
  "HTTP and JSON": (rig) => overHttp(rig, "application/json"),
  "HTTP and protobuf": (rig) => overHttp(rig, "application/x-protobuf"),
};

function inProcess({ master: { mesosOperator } }: Rig): OperatorTransport {
  return {
    call: async (call) => {
      const outcome = await mesosOperator.call(Call.fromPartial(call as never), ANONYMOUS);
      if (outcome.kind === "notLeading") return { code: 0, message: outcome.kind };
      if (outcome.kind === "status") return { code: outcome.code, message: outcome.message };
      const parts: Response[] = [];
      for await (const part of outcome.parts) parts.push(part);
      return { code: 200, message: "", response: merged(parts) };
    },
    subscribe: () => {
      const stream = new EventStream();
      stream.leave = mesosOperator.subscribe(
        { send: stream.receive, whenIdle: (callback) => void setImmediate(callback), close: stream.end, abort: stream.end },
        ANONYMOUS,
      );
      return stream;
    },
  };
}

function overGrpc(rig: Rig): OperatorTransport {
  const open = (call: Partial<Call>) =>
    rig
      .client()
      .makeServerStreamRequest(
        MesosOperatorServiceService.call.path,
        (bytes: Buffer) => bytes,
        MesosOperatorItem.decode,
        Buffer.from(Call.encode(Call.fromPartial(call as never)).finish()),
      );
  return {
    call: async (call) => {
      const result = { code: 0, message: "" };
      const parts: Response[] = [];
      for await (const { item } of open(call) as AsyncIterable<MesosOperatorItem>) {
        if (item?.$case === "status") Object.assign(result, { code: item.value.code, message: item.value.message });
        if (item?.$case === "response") parts.push(item.value);
      }
      return parts.length === 0 ? result : { ...result, response: merged(parts) };
    },
    subscribe: () => {
      const stream = new EventStream();
      const sent = open({ type: Call_Type.SUBSCRIBE });
      sent.on("data", ({ item }: MesosOperatorItem) => item?.$case === "event" && stream.receive(item.value));
      sent.on("error", () => {});
      sent.on("status", stream.end);
      stream.leave = () => sent.cancel();
      return stream;
    },
  };
}

function overHttp({ http: port }: Rig, type: "application/json" | "application/x-protobuf"): OperatorTransport {
  const isJson = type === "application/json";
  const open = (call: Partial<Call>, onResponse: (incoming: IncomingMessage) => void) => {
    const fullCall = Call.fromPartial(call as never);
    const sent = request({ port, host: "127.0.0.1", method: "POST", path: "/api/v1", headers: { "content-type": type, accept: type } }, onResponse);
    return sent.on("error", () => {}).end(isJson ? encodeJson(Call, fullCall) : Call.encode(fullCall).finish());
  };
  return {
    call: async (call) => {
      const incoming = await new Promise<IncomingMessage>((resolve) => open(call, resolve));
      const body = await buffer(incoming);
      const code = incoming.statusCode!;
      if (incoming.headers["content-type"] !== type) return { code, message: body.toString() };
      return { code, message: "", response: isJson ? decodeJson(Response, body) : Response.decode(body) };
    },
    subscribe: () => {
      const stream = new EventStream();
      const sent = open({ type: Call_Type.SUBSCRIBE }, (incoming) => {
        const records = new RecordDecoder(2 ** 24);
        incoming.on("error", () => {}).on("close", stream.end);
        incoming.on("data", (chunk: Buffer) => {
          for (const record of records.push(chunk)) stream.receive(isJson ? decodeJson(Event, record) : Event.decode(record));
        });
      });
      stream.leave = () => sent.destroy();
      return stream;
    },
  };
}
