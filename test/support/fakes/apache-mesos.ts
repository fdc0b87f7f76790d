/** A fake Apache Mesos master: it sends no mesarch headers, and responds 202 to every call. */
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { Call, Call_Type, Event, Event_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { encodeRecord } from "../../../src/wire/recordio.ts";
import { Arrivals } from "../arrivals.ts";

export interface RecordedCall {
  readonly call: Call;
  /** The value of the Mesos-Stream-Id header. */
  readonly stream: string | undefined;
  readonly headers: IncomingMessage["headers"];
}

export class MesosMaster implements Disposable {
  readonly received = new Arrivals<RecordedCall>();
  /** The leader's `host:port`, or undefined if there is no leader. */
  leader: string | undefined;
  heartbeatSeconds = 15;
  /** Call types for which it closes the connection instead of responding, once each. */
  readonly drops = new Set<Call_Type>();
  /** Call types that it rejects with this status and body, once each. */
  readonly refusals = new Map<Call_Type, readonly [status: number, text: string]>();
  readonly #server = createServer((request, response) => void this.#serve(request, response));
  readonly #sockets = new Set<Socket>();
  #stream: ServerResponse | undefined;
  #streams = 0;

  static async start(): Promise<MesosMaster> {
    const master = new MesosMaster();
    master.#server.on("connection", (socket) => master.#sockets.add(socket));
    await new Promise<void>((resolve) => master.#server.listen(0, "127.0.0.1", resolve));
    return master;
  }

  get address(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  send(event: Event): void {
    this.#stream?.write(encodeRecord(Event.encode(event).finish()));
  }

  [Symbol.dispose](): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { url, method, headers } = request;
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk as Buffer);
    if (url !== "/redirect" && url !== "/api/v1/scheduler") return void response.writeHead(404).end();
    if (this.leader === undefined) return void response.writeHead(503).end("No leader elected");
    if (url === "/redirect" || this.leader !== this.address) {
      return void response.writeHead(307, { location: `//${this.leader}${url === "/redirect" ? "" : url}` }).end();
    }
    if (method !== "POST") return void response.writeHead(405, { allow: "POST" }).end();
    const call = Call.decode(Buffer.concat(chunks));
    const stream = headers["mesos-stream-id"] as string | undefined;
    this.received.push({ call, stream, headers });
    if (this.drops.delete(call.type!)) return void request.socket.destroy();
    const refusal = this.refusals.get(call.type!);
    if (refusal !== undefined && this.refusals.delete(call.type!)) return void response.writeHead(refusal[0]).end(refusal[1]);
    if (call.type !== Call_Type.SUBSCRIBE) return void response.writeHead(202).end();
    this.#stream = response.writeHead(200, { "content-type": "application/x-protobuf", "mesos-stream-id": `stream-${++this.#streams}` });
    const frameworkId = call.frameworkId!;
    this.send({ type: Event_Type.SUBSCRIBED, subscribed: { frameworkId, heartbeatIntervalSeconds: this.heartbeatSeconds } });
    this.send({ type: Event_Type.HEARTBEAT });
  }
}
