/** HTTP/1.1 request pipelining. */
import { createServer, type Socket } from "node:net";
import { once } from "node:events";
import test from "ava";
import { HttpPipeline } from "../../../src/sdk/transport/http-pipeline.ts";
import { Collector } from "../../support/collector.ts";

/** Starts a raw TCP server that records requests. The test writes the responses. */
async function serve() {
  const received = new Collector<{ readonly socket: Socket; readonly text: string }>();
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket.on("error", () => {}));
    socket.on("data", (part) => received.add({ socket, text: String(part) }));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as { port: number };
  const pipeline = new HttpPipeline(`127.0.0.1:${port}`, 60_000);
  const requests = (): string[] => received.items.flatMap(({ text }) => [...text.matchAll(/POST (\S+) /g)].map(([, path]) => path!));
  return {
    pipeline,
    requests,
    /** Waits for `count` requests, and resolves to the connection of the last one. */
    come: async (count: number): Promise<Socket> => {
      await received.until(`${count} requests`, () => requests().length >= count);
      return received.last!.socket;
    },
    [Symbol.dispose]: () => {
      pipeline[Symbol.dispose]();
      for (const socket of sockets) socket.destroy();
      server.close();
    },
  };
}

const post = (pipeline: HttpPipeline, path: string) => pipeline.request({ path, body: Buffer.from("x"), headers: { Accept: "y" } });

test("all requests are sent before any response, and responses are matched in order however they are fragmented", async (t) => {
  using server = await serve();
  const responses = Promise.all(["/a", "/b", "/c", "/d"].map((path) => post(server.pipeline, path)));
  const socket = await server.come(4);
  const text =
    "HTTP/1.1 202 Accepted\r\nContent-Length: 0\r\nX: 1\r\n\r\nHTTP/1.1 400 Bad Request\r\nContent-Length: 3\r\n\r\nbad" +
    "HTTP/1.1 503 Service Unavailable\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nlate\r\n1\r\nr\r\n0\r\n\r\nHTTP/1.1 307 Temporary Redirect\r\nLocation: //h:1/d\r\n\r\n";
  for (const letter of text) socket.write(letter);
  const results = (await responses).map(({ status, text: body, redirectAddress }) => [status, body, redirectAddress]);
  t.deepEqual(results, [
    [202, "202 Accepted", undefined],
    [400, "bad", undefined],
    [503, "later", undefined],
    [307, "307 Temporary Redirect", "h:1"],
  ]);
});

test("after a response with Connection: close, the remaining requests are resent one at a time", async (t) => {
  using server = await serve();
  const responses = Promise.all(["/a", "/b", "/c"].map((path) => post(server.pipeline, path)));
  for (const count of [3, 4, 5]) (await server.come(count)).write("HTTP/1.1 202 Accepted\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
  await responses;
  t.deepEqual(server.requests(), ["/a", "/b", "/c", "/b", "/c"]);
});

test("a lost connection fails the pending requests, and the next request opens a new connection", async (t) => {
  using server = await serve();
  const [first, second] = [post(server.pipeline, "/a"), post(server.pipeline, "/b")];
  const failed = t.throwsAsync(second);
  const socket = await server.come(2);
  socket.end("HTTP/1.1 202 Accepted\r\nContent-Length: 0\r\n\r\n");
  t.is((await first).status, 202);
  await failed;
  const third = post(server.pipeline, "/c");
  (await server.come(3)).write("HTTP/1.1 202 Accepted\r\n\r\n");
  t.is((await third).status, 202);
});
