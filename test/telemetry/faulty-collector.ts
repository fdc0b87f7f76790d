/** A collector for one protocol, behind a relay. A test chooses its next answers, and what the relay does with new connections. */
import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import { connect, createServer } from "node:net";
import { promisify } from "node:util";
import * as grpc from "@grpc/grpc-js";

const LOOPBACK = "127.0.0.1";
const same = (bytes) => bytes;
const field = (number, ...parts) => {
  const bytes = Buffer.concat(parts.map((part) => Buffer.from(part)));
  return Buffer.concat([Buffer.from([(number << 3) | 2, bytes.length]), bytes]);
};

export class FaultyCollector {
  /** Each has the statuses `http` and `grpc`, and may have `pauseS`. After the last one, it accepts. */
  answers = [];
  /** "pass", "reset" or "hang". */
  relay = "pass";
  connections = 0;
  /** The connections of clients that are still open. */
  sockets = new Set();
  /** The time of each request. */
  requests = [];
  url;

  static async start(t, protocol, tls) {
    const collector = new FaultyCollector();
    const port = await (protocol === "grpc" ? collector.#serveGrpc(t, tls) : collector.#serveHttp(t, tls));
    const relay = createServer((socket) => collector.#accept(socket, port));
    await once(relay.listen(0, LOOPBACK), "listening");
    t.teardown(() => relay.close() && collector.sockets.forEach((socket) => socket.destroy()));
    collector.url = `${tls === undefined ? "http" : "https"}://${LOOPBACK}:${relay.address().port}`;
    return collector;
  }

  #accept(socket, port) {
    this.connections++;
    this.sockets.add(socket);
    socket.on("error", () => {}).on("close", () => this.sockets.delete(socket));
    if (this.relay === "reset") return socket.once("data", () => socket.resetAndDestroy());
    if (this.relay === "hang") return socket.resume();
    const inner = connect(port, LOOPBACK).on("error", () => socket.destroy());
    socket.pipe(inner).pipe(socket);
    socket.on("close", () => inner.destroy());
  }

  #answer() {
    this.requests.push(performance.now());
    return this.answers.shift();
  }

  async #serveHttp(t, tls) {
    const handle = (request, response) =>
      request.resume().on("end", () => {
        const { http: status = 200, pauseS } = this.#answer() ?? {};
        response.writeHead(status, pauseS === undefined ? {} : { "retry-after": pauseS }).end();
      });
    const server = tls === undefined ? http.createServer(handle) : https.createServer({ ...tls, requestCert: true }, handle);
    await once(server.listen(0, LOOPBACK), "listening");
    t.teardown(() => server.close().closeAllConnections());
    return server.address().port;
  }

  #serveGrpc(t, tls) {
    const handle = (_call, respond) => {
      const { grpc: code, pauseS } = this.#answer() ?? {};
      if (code === undefined) return respond(null, Buffer.alloc(0));
      const metadata = new grpc.Metadata();
      const retryInfo = field(3, field(1, "type.googleapis.com/google.rpc.RetryInfo"), field(2, field(1, [8, pauseS])));
      if (pauseS !== undefined) metadata.set("grpc-status-details-bin", retryInfo);
      respond({ code, metadata });
    };
    const server = new grpc.Server();
    for (const service of ["trace.v1.Trace", "metrics.v1.Metrics", "logs.v1.Logs"]) {
      server.register(`/opentelemetry.proto.collector.${service}Service/Export`, handle, same, same, "unary");
    }
    t.teardown(() => server.forceShutdown());
    const pair = tls && { cert_chain: Buffer.from(tls.cert), private_key: Buffer.from(tls.key) };
    const credentials = tls ? grpc.ServerCredentials.createSsl(Buffer.from(tls.ca), [pair], true) : grpc.ServerCredentials.createInsecure();
    return promisify(server.bindAsync.bind(server))(`${LOOPBACK}:0`, credentials);
  }
}
