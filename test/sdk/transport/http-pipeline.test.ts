/** Requests that do not wait for each other's answers. */
import { createServer, type Socket } from "node:net";
import { once } from "node:events";
import test from "ava";
import { HttpPipeline } from "../../../src/sdk/transport/http-pipeline.ts";
import { Collector } from "../../support/collector.ts";

/** What comes on each connection, and who answers as it likes. */
async function serve() {
  const heard = new Collector<{ readonly socket: Socket; readonly text: string }>();
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket.on("error", () => {}));
    socket.on("data", (part) => heard.add({ socket, text: String(part) }));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as { port: number };
  const pipeline = new HttpPipeline(`127.0.0.1:${port}`, 60_000);
  const requests = (): string[] => heard.items.flatMap(({ text }) => [...text.matchAll(/POST (\S+) /g)].map(([, path]) => path!));
  return {
    pipeline,
    requests,
    /** Resolves with the connection on which the newest came. */
    come: async (count: number): Promise<Socket> => {
      await heard.until(`${count} requests`, () => requests().length >= count);
      return heard.last!.socket;
    },
    [Symbol.dispose]: () => {
      pipeline[Symbol.dispose]();
      for (const socket of sockets) socket.destroy();
      server.close();
    },
  };
}

const ask = (pipeline: HttpPipeline, path: string) => pipeline.ask({ path, body: Buffer.from("x"), headers: { Accept: "y" } });

test("all are sent before one is answered; answers come in their order, in whatever pieces", async (t) => {
  using server = await serve();
  const answers = Promise.all(["/a", "/b", "/c", "/d"].map((path) => ask(server.pipeline, path)));
  const socket = await server.come(4);
  const text =
    "HTTP/1.1 202 Accepted\r\nContent-Length: 0\r\nX: 1\r\n\r\nHTTP/1.1 400 Bad Request\r\nContent-Length: 3\r\n\r\nbad" +
    "HTTP/1.1 503 Service Unavailable\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nlate\r\n1\r\nr\r\n0\r\n\r\nHTTP/1.1 307 Temporary Redirect\r\nLocation: //h:1/d\r\n\r\n";
  for (const letter of text) socket.write(letter);
  const said = (await answers).map(({ status, text: body, elsewhere }) => [status, body, elsewhere]);
  t.deepEqual(said, [
    [202, "202 Accepted", undefined],
    [400, "bad", undefined],
    [503, "later", undefined],
    [307, "307 Temporary Redirect", "h:1"],
  ]);
});

test("who ends the connection with an answer has done that one only, and gets the others again, one by one", async (t) => {
  using server = await serve();
  const answers = Promise.all(["/a", "/b", "/c"].map((path) => ask(server.pipeline, path)));
  for (const count of [3, 4, 5]) (await server.come(count)).write("HTTP/1.1 202 Accepted\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
  await answers;
  t.deepEqual(server.requests(), ["/a", "/b", "/c", "/b", "/c"]);
});

test("a connection that is lost fails those without an answer; the next request has another", async (t) => {
  using server = await serve();
  const [first, second] = [ask(server.pipeline, "/a"), ask(server.pipeline, "/b")];
  const failed = t.throwsAsync(second);
  const socket = await server.come(2);
  socket.end("HTTP/1.1 202 Accepted\r\nContent-Length: 0\r\n\r\n");
  t.is((await first).status, 202);
  await failed;
  const third = ask(server.pipeline, "/c");
  (await server.come(3)).write("HTTP/1.1 202 Accepted\r\n\r\n");
  t.is((await third).status, 202);
});
