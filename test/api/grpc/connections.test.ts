import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { rawRequest } from "../http/raw-client.ts";
import { eventually } from "../../support/time/eventually.ts";

/** The port of a server that may open 200 files. */
async function serve(t: ExecutionContext, protocol: "grpc" | "http"): Promise<number> {
  const main = join(import.meta.dirname, "connections-main.ts");
  const server = spawn("sh", ["-c", 'ulimit -n 200 && exec "$0" "$@"', process.execPath, main, protocol], { stdio: ["pipe", "pipe", "inherit"] });
  t.teardown(() => void server.kill("SIGKILL"));
  return Number(await once(server.stdout, "data"));
}

test("13.12 connections leave a process files of its own", async (t) => {
  const port = await serve(t, "grpc");
  let [open, closed] = [0, 0];
  for (let i = 0; i < 160; i++) {
    const socket = connect(port, "127.0.0.1");
    t.teardown(() => void socket.destroy());
    socket.on("error", () => {}).once("data", () => (open += 1)).once("close", () => (closed += 1));
  }
  await eventually("a word for each", () => open + closed === 160);
  t.deepEqual([open, closed], [150, 10]);
});

test("13.12 over HTTP, connections on which nothing is asked keep out nobody", async (t) => {
  const port = await serve(t, "http");
  for (let i = 0; i < 60; i++) {
    const socket = connect(port, "127.0.0.1").on("error", () => {});
    t.teardown(() => void socket.destroy());
    await once(socket, "connect");
  }
  t.regex(await rawRequest(port, "GET /hello"), /^HTTP\/1.1 200 /);
});
