/** Run with few files to open: a server of ours, until its input ends. Its argument: "grpc" or "http". */
import { Server, ServerCredentials } from "@grpc/grpc-js";
import { serverOptions } from "../../../src/api/grpc/limits.ts";
import { bindServer } from "../../../src/api/grpc/listen.ts";
import { openHttpServer } from "../../../src/api/http/server.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";

const overHttp = () =>
  openHttpServer({
    listen: { host: "127.0.0.1", port: 0 },
    hostname: "localhost",
    daemon: "master",
    routes: [{ path: "/hello", handle: (exchange) => exchange.answer(200, "hello") }],
    log: new TelemetryRecorder().log,
  });

const { port, close } =
  process.argv[2] === "http" ? await overHttp() : await bindServer(new Server(serverOptions), "127.0.0.1:0", ServerCredentials.createInsecure());
process.stdout.write(String(port));
process.stdin.once("end", close).resume();
