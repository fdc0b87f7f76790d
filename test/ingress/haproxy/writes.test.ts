/** Writes on reused connections. */
import http from "node:http";
import ava from "ava";
import { MAX_WRITE_BYTES } from "../../../src/ingress/haproxy/keep-alive-config.ts";
import { DELETE_AFTER_MS } from "../../../src/ingress/worker.ts";
import { eventually } from "../../support/time/eventually.ts";
import { IngressTools } from "../../support/hosts/host-programs.ts";
import { approveAll, recordingInstance, untilReused } from "./recording.ts";
import { openRig, service } from "./rig.ts";

const test = ava.serial.skipIf(IngressTools.missing);
const POST = { method: "POST", body: "x" };

function keptAgent(t) {
  const agent = new http.Agent({ keepAlive: true });
  t.teardown(() => agent.destroy());
  return agent;
}

test("small writes reuse connections only while their pool is busy, and after its instances are approved", async (t) => {
  const rig = await openRig(t);
  const web = await recordingInstance(t, "web");
  await rig.apply({ web: service(["*.a.test", "a.test"], web.backend) });
  await eventually("a counted write", async () => {
    await rig.get("a.test", POST);
    return (await rig.haproxy.control.requestRates(1)).has("slot-0+");
  });
  t.deepEqual(await rig.ingress.writeCandidates(), []);
  // A loaded machine cannot send a hundred writes a second, so the test sets the rate.
  const candidates = await eventually("a busy pool", async () => {
    await rig.seemBusy();
    for (let count = 0; count < 10; count++) await rig.get("a.test", POST);
    await rig.seemBusy();
    const found = await rig.ingress.writeCandidates();
    return found.length > 0 && found;
  });
  t.like(candidates, [{ host: web.backend.address, port: web.backend.port, site: "a.test" }]);
  t.false(web.requests.some(({ isReused }) => isReused));

  await rig.ingress.approveForWrites(candidates);
  for (const method of ["POST", "PUT", "PATCH"]) await untilReused(rig, "a.test", web, { ...POST, method });
  t.deepEqual(await rig.ingress.writeCandidates(), []);
  const headers = [{ "transfer-encoding": "chunked" }, { authorization: "NTLM abcd" }, { accept: "text/event-stream" }];
  for (const options of [{ body: "x".repeat(MAX_WRITE_BYTES + 1) }, ...headers.map((each) => ({ headers: each }))]) {
    await untilReused(rig, "a.test", web, POST);
    t.is(await rig.get("a.test", { ...POST, ...options }), "web");
    t.false(web.requests.at(-1).isReused, JSON.stringify(options.headers));
  }
  // The instance would keep its connections for ever.
  await eventually("no idle connection", () => web.sockets.size === 0);
  await rig.haproxy.control.run({ line: "clear table turns key slot-0+" });
  for (let count = 0; count < 5; count++) await rig.get("a.test", POST);
  t.false(web.requests.slice(-5).some(({ isReused }) => isReused));
  await eventually("the counters", async () => (await rig.ingress.traffic()).get("web").hrsp_2xx === web.requests.length);
});

test("a write goes to another instance if an approved one refuses the connection", async (t) => {
  const rig = await openRig(t);
  const web = await recordingInstance(t, "web");
  await rig.apply({ web: service(["a.test"], { ...web.backend, port: 1 }, web.backend) });
  await approveAll(rig);
  for (let count = 0; count < 8; count++) t.is(await rig.get("a.test", POST), "web");
  t.is(web.requests.length, 8);
});

test("no write fails or arrives twice while instances are replaced and HAProxy reloads", async (t) => {
  const rig = await openRig(t);
  const instances = await Promise.all(["a", "b", "c"].map((name) => recordingInstance(t, name)));
  const apply = (...chosen) => rig.apply({ web: service(["a.test"], ...chosen.map(({ backend }) => backend)) });
  await apply(instances[0]);
  const agent = keptAgent(t);
  const results = [];
  const done = new AbortController();
  t.teardown(() => done.abort());
  const clients = [1, 2, 3].map(async () => {
    while (!done.signal.aborted) results.push(await rig.get("a.test", { ...POST, agent }).catch(String));
  });
  for (const [index, instance] of instances.entries()) {
    const previous = instances[index - 1];
    if (index === 2) await rig.startDaemon();
    if (previous !== undefined) await apply(previous, instance);
    await approveAll(rig);
    await eventually("a reused connection", async () => (await rig.seemBusy(), instance.requests.some(({ isReused }) => isReused)));
    await apply(instance);
    await rig.untilDraining();
    for (const socket of previous?.sockets ?? []) socket.resetAndDestroy();
  }
  done.abort();
  await Promise.all(clients);
  t.deepEqual(new Set(results), new Set(["a", "b", "c"]));
  t.is(instances.flatMap(({ requests }) => requests).length, results.length);
});

test("an open write on a reused connection counts as draining, also in an old worker", async (t) => {
  const rig = await openRig(t);
  const held = [];
  const web = await recordingInstance(t, "web", ({ url }, response) => url === "/hold" && held.push(response));
  await rig.apply({ web: service(["a.test"], web.backend) });
  await approveAll(rig);
  await untilReused(rig, "a.test", web, POST);
  const slow = rig.get("a.test/hold", POST);
  await eventually("the request", () => held[0]);
  for (const reloads of [false, true]) {
    if (reloads) await rig.startDaemon();
    await rig.apply({ web: service(["a.test"]) });
    rig.now += DELETE_AFTER_MS;
    await rig.ingress.maintain();
    t.deepEqual(rig.ingress.status().draining, [web.backend.id]);
  }
  held[0].end("late");
  t.is(await slow, "late");
  await rig.untilDraining();
});
