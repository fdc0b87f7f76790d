/** A server of Apache Pekko gRPC behind the ingress. Unlike grpc-js, it states the length of a unary reply. */
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import grpc from "@grpc/grpc-js";
import test from "ava";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { JavaProgram } from "../drivers/java-programs.ts";
import { openGrpcRig, same } from "../ingress/haproxy/grpc-rig.ts";
import { IngressTools } from "../support/hosts/host-programs.ts";
import { eventually } from "../support/time/eventually.ts";
import { missingPrerequisites } from "./host.ts";

const folder = join(import.meta.dirname, "../../.tools/pekko-grpc");
const Pekko = {
  missing: missingPrerequisites("Pekko gRPC", {
    "run scripts/interop grpc where a JDK and Maven are installed": existsSync(join(folder, ".made-from")),
    "install HAProxy": IngressTools.missing === undefined,
  }),
};

test.skipIf(Pekko.missing)("calls to Pekko gRPC keep their status, authority and cancellation", async (t) => {
  const [port] = await freePorts(1);
  const server = new JavaProgram(["-cp", join(folder, "*"), join(import.meta.dirname, "grpc/PekkoServer.java"), String(port)], {});
  t.teardown(() => {
    if (!t.passed) console.error([...server.lines.items, ...server.log.items].join("\n"));
    server.child.kill("SIGKILL");
  });
  await eventually("the server listens", () => server.matching("listening").length > 0 || server.child.exitCode !== null);
  t.is(server.child.exitCode, null);
  const { client, unary } = await openGrpcRig(t, port);

  t.is(await unary("/test.Shop/Order"), "x at a.test");
  await t.throwsAsync(unary("/test.Shop/Missing"), { code: grpc.status.NOT_FOUND, message: /sold out/ });

  const watch = client.makeServerStreamRequest("/test.Shop/Watch", same, String, Buffer.from("first")).on("error", () => {});
  t.deepEqual(await once(watch, "data"), ["first"]);
  t.deepEqual(server.matching("cancelled"), []);
  watch.cancel();
  await eventually("the server has seen the cancellation", () => server.matching("cancelled").length > 0);
});
