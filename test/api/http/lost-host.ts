/** A server whose client loses its link during a stream. Run it in its own network namespace, with a pid from the client's namespace. */
import { spawn, spawnSync } from "node:child_process";
import { openHttpServer } from "../../../src/api/http/server.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";

const inClientNamespace = ["nsenter", "--net", "--target", process.argv[2]!];

const { port } = await openHttpServer({
  listen: { host: process.argv[3]!, port: 0 },
  hostname: "here",
  daemon: "master",
  routes: [
    {
      path: "/stream",
      handle: (exchange) => {
        const stream = exchange.records({}, () => {});
        stream.send(Buffer.from("first"));
        client.stdout.once("data", () => {
          spawnSync(inClientNamespace[0]!, [...inClientNamespace.slice(1), "ip", "link", "set", "wire", "down"]);
          stream.send(Buffer.from("second"));
        });
        exchange.onEnd(() => {
          client.kill("SIGKILL");
          process.exit(0);
        });
      },
    },
  ],
  log: new TelemetryRecorder().log,
});
const read = `fetch(process.argv[1]).then(async ({ body }) => { for await (const part of body) process.stdout.write(part); })`;
const host = process.argv[3]!.includes(":") ? `[${process.argv[3]}]` : process.argv[3];
const client = spawn(inClientNamespace[0]!, [...inClientNamespace.slice(1), process.execPath, "--eval", read, `http://${host}:${port}/stream`]);
