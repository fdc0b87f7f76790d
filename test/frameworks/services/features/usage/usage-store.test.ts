/** The history through takeovers and restarts, and the checks of reports. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { HISTORY_PATH } from "../../../../../src/frameworks/services/features/usage/history-copies.ts";
import { UsageStore } from "../../../../../src/frameworks/services/features/usage/usage-store.ts";
import { eventually } from "../../../../support/time/eventually.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { clientOf, idle, startApi } from "../../api/in-process.ts";
import { SimulatedCluster } from "../../driver.ts";

function start(t) {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-usage-"));
  const cluster = new SimulatedCluster(1);
  cluster.apply({});
  cluster.run(10_000);
  const clock = new ManualClock(0, cluster.now);
  const services = { machine: { clock, read: (run) => cluster.machine.command(clock.wall(), run) }, isCutOff: false };
  const stores = new Map();
  const warnings = [];
  let active;
  t.teardown(async () => {
    active?.term.abort();
    for (const store of stores.values()) await store[Symbol.asyncDispose]();
    rmSync(directory, { recursive: true });
  });
  const send = (url, method, path, signal) => {
    const endpoint = stores.get(url).peerEndpoints.find((each) => each.path === HISTORY_PATH);
    return endpoint.handle({ method, query: new URL(path, url).searchParams, signal });
  };
  const peers = {
    call: async ({ method, path, signal }) => ({ body: JSON.parse((await send(active.url, method, path, signal)).body) }),
    async *read(url, { path, signal }) {
      for await (const part of (await send(url, "GET", path, signal)).body) yield Buffer.from(part);
    },
  };
  const [{ agentId, taskId }] = cluster.instances();
  const world = {
    directory,
    warnings,
    open(name, file = join(directory, name)) {
      const log = { warn: (message) => warnings.push(message), debug: () => {} };
      const store = new UsageStore({ file, peers, clock, log, findAgentPrincipal: async () => "host-1" });
      stores.set(`http://${name}`, store);
      store.standBy(`http://${name}`);
      return store;
    },
    lead(name) {
      active?.term.abort();
      const [url, term] = [`http://${name}`, new AbortController()];
      active = { url, term, recorder: stores.get(url).lead(url, services, term.signal) };
    },
    report(body, principal = "host-1") {
      return stores.get(active.url).agentEndpoint.handle({ method: "POST", body: Buffer.from(JSON.stringify(body)), user: { principal } });
    },
    usage: (cpus) => ({ agentId, tasks: [{ taskId, cpus }] }),
    /** Passes time until the condition holds. */
    until: (reason, holds, cpus) =>
      eventually(reason, async () => {
        if (cpus !== undefined) await world.report(world.usage(cpus));
        clock.advance(5_000);
        return holds();
      }),
    shows: (cpus) => active.recorder.view("/web").cpus.includes(cpus),
    copied: async (name) => String(Buffer.concat(await Array.fromAsync(peers.read(`http://${name}`, { path: HISTORY_PATH })))),
  };
  return world;
}

test("a standby has the history after a takeover, and gives it to a new instance that becomes active", async (t) => {
  const { open, lead, until, shows, copied } = start(t);
  open("a");
  lead("a");
  await until("it is recorded", () => shows(1), 1);
  open("b");
  await until("it is copied", () => copied("b").then((text) => text.includes("/web")));
  lead("b");
  t.true(shows(1));
  open("c");
  lead("c");
  await until("the new instance has it", () => shows(1));
});

test("the history survives a restart, and a damaged or unwritable file loses nothing else", async (t) => {
  const { directory, warnings, open, lead, until, shows } = start(t);
  const first = open("a");
  lead("a");
  await until("it is recorded", () => shows(1), 1);
  await first[Symbol.asyncDispose]();
  const second = open("a");
  lead("a");
  await until("it is loaded", () => shows(1));
  await second[Symbol.asyncDispose]();
  t.deepEqual(warnings, []);

  writeFileSync(join(directory, "a"), "\0".repeat(200_000));
  for (const file of [join(directory, "a"), join(directory, "a", "below-a-file")]) {
    const store = open("a", file);
    lead("a");
    await until("recording continues", () => shows(2), 2);
    await store[Symbol.asyncDispose]();
  }
  t.deepEqual(new Set(warnings), new Set(["the saved usage history cannot be read completely", "the usage history cannot be saved"]));
});

test("a report is refused if it is malformed, or from another agent's principal", async (t) => {
  const { open, lead, report, usage } = start(t);
  open("a");
  lead("a");
  t.deepEqual(JSON.parse((await report(usage(1))).body), { intervalMs: 5_000 });
  await t.throwsAsync(report(usage(1), "host-2"), { code: "refused" });
  for (const body of [null, {}, usage(-1), usage("1"), usage(1e300), { ...usage(1), tasks: [null] }]) {
    await t.throwsAsync(report(body), { code: "invalid" });
  }
});

test("only a caller that may view a service gets its usage", async (t) => {
  const { context, succeed } = await startApi(t);
  await using store = new UsageStore({ clock: new ManualClock(), log: console });
  const call = clientOf({ ...context, usage: store.lead(context.url, context.services, context.signal) });
  await succeed("POST /v2/apps", idle("/shop/web"));
  t.like(await call("GET /mesarch/v1/usage/shop/web", undefined, "viewer"), { stepMs: 10_000, rollouts: { length: 1 } });
  t.like(await call("GET /mesarch/v1/usage/shop/web", undefined, "eve"), { code: "not_found" });
  t.like(await call("GET /mesarch/v1/usage/shop/web", undefined, "ci"), { code: "refused" });
});
