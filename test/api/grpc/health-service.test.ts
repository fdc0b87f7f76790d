import { credentials, status } from "@grpc/grpc-js";
import test from "ava";
import { serveHealth } from "../../../src/api/grpc/health-service.ts";
import { openServer } from "../../../src/api/grpc/listen.ts";
import { STRANGER } from "../../../src/core/model/access/caller.ts";
import { HealthCheckResponse_ServingStatus as Status, HealthClient } from "../../../src/wire/gen/grpc/health/v1/health.ts";
import { eventually } from "../../support/time/eventually.ts";

/** A server that requires credentials, and a client without any. */
async function serve(t) {
  const readiness = { checks: [{ name: "etcd", problem: undefined }], isLeader: false };
  const server = await openServer("127.0.0.1:0", { callerOf: () => STRANGER }, (each) => serveHealth(each, () => readiness));
  const client = new HealthClient(`127.0.0.1:${server.port}`, credentials.createInsecure());
  t.teardown(() => (client.close(), server.close()));
  const check = (service: string) =>
    new Promise((resolve) => client.check({ service }, (error, response) => resolve(response ?? { code: error!.code })));
  const watch = (service: string) => {
    const received: unknown[] = [];
    const stream = client
      .watch({ service })
      .on("data", (response) => received.push(response.status))
      .on("error", ({ code }) => received.push({ code }));
    return { received, stream };
  };
  return { readiness, check, watch };
}

test("Check answers for each service without credentials", async (t) => {
  const { readiness, check } = await serve(t);
  const all = () => Promise.all(["", "readiness", "liveness", "leader"].map(async (service) => (await check(service)).status === Status.SERVING));
  t.deepEqual(await all(), [true, true, true, false]);
  readiness.isLeader = true;
  t.deepEqual(await all(), [true, true, true, true]);
  readiness.checks[0].problem = "etcd does not answer";
  t.deepEqual(await all(), [false, false, true, false]);
  t.deepEqual(await check("constructor"), { code: status.NOT_FOUND });
});

test("Watch sends the status and then only changes, and stays open for an unknown service", async (t) => {
  const { readiness, watch } = await serve(t);
  const [leader, unknown] = [watch("leader"), watch("other")];
  for (const count of [1, 2, 3]) {
    await eventually("the next status", () => leader.received.length >= count && unknown.received.length > 0);
    readiness.isLeader = count === 1;
  }
  t.deepEqual(leader.received, [Status.NOT_SERVING, Status.SERVING, Status.NOT_SERVING]);
  t.deepEqual(unknown.received, [Status.SERVICE_UNKNOWN]);
});

test("a caller's watchers are bounded, and a cancelled one makes room", async (t) => {
  const { watch } = await serve(t);
  const watchers = Array.from({ length: 200 }, () => watch(""));
  await eventually("all responses", () => watchers.every(({ received }) => received.length > 0));
  t.true(watchers.some(({ received }) => received[0].code === status.RESOURCE_EXHAUSTED));
  watchers.find(({ received }) => received[0] === Status.SERVING)!.stream.cancel();
  await eventually("room for a watcher", async () => {
    const { received } = watch("");
    return (await eventually("a response", () => received[0])) === Status.SERVING;
  });
});
