/** Autoscaling through the API, and the autoscaler's loop against the quota of a master. */
import { setImmediate as nextTurn } from "node:timers/promises";
import test from "ava";
import { runAutoscaler } from "../../../../../src/frameworks/services/features/autoscale/autoscaler.ts";
import { MesarchError } from "../../../../../src/sdk/index.ts";
import { startApi } from "../../api/in-process.ts";
import { SMALL, start } from "../../api/with-master.ts";

const AUTOSCALE = { min: 2, max: 10, cpuPercent: 50, warmupSeconds: 0 };
const WEB = { id: "/shop/web", cmd: "serve", autoscale: AUTOSCALE };

/** Every instance is always far above its target. The autoscaler's clock is that of the simulated cluster. */
function overloaded(t, fields: object, command = (cluster, run, _needsSpace) => cluster.command(run), agents = [SMALL]) {
  const world = start(agents);
  const { cluster } = world;
  world.setQuota("shop", { limits: { cpus: 0.5 } });
  world.deploy({ autoscale: AUTOSCALE, ...fields });
  const timers = new Set<{ at: number; run: () => void }>();
  const after = (ms, run) => {
    const timer = { at: cluster.now + ms, run };
    timers.add(timer);
    return () => timers.delete(timer);
  };
  const stop = new AbortController();
  const done = runAutoscaler({
    machine: {
      clock: { now: () => cluster.now, after },
      read: (run) => cluster.machine.command(cluster.now, run),
      command: async (run, needsSpace) => command(cluster, run, needsSpace),
    },
    load: { loadOf: () => ({ cpus: new Map(cluster.instances().map(({ taskId }) => [taskId, 1])) }) },
    cluster: world.snapshots,
    log: { warn: (message, { error }) => t.fail(`${message}: ${error.stack}`) },
    signal: stop.signal,
  });
  t.teardown(() => (stop.abort(), done));
  const pass = async (seconds: number) => {
    for (let passed = 0; passed < seconds; passed++) {
      await nextTurn();
      cluster.run(1_000);
      for (const timer of timers) if (timer.at <= cluster.now && timers.delete(timer)) timer.run();
    }
    return cluster.service();
  };
  return { ...world, pass };
}

test("a service grows to its quota without a waiting instance, and further when the quota is raised", async (t) => {
  const { cluster, pass, setQuota } = overloaded(t, { role: "shop", upgradeStrategy: { maxUnavailable: 1 } });
  const held = await pass(90);
  t.like(held, { desired: 5, counts: { ready: 5 }, waiting: [], health: { state: "healthy" }, notices: [{ code: "autoscale_limited" }] });
  t.regex(held.notices[0].message, /more than 5 instances, but no further instance fits: a quota limits the CPUs of its role\. .*quota set/);
  t.is(cluster.machine.queries.events("/web").filter(({ message }) => message.startsWith("held")).length, 1);
  setQuota("shop", { limits: { cpus: 0.7 } });
  t.like(await pass(40), { desired: 7, counts: { ready: 7 } });
});

test("a service grows only as far as the agents have room", async (t) => {
  const held = await overloaded(t, { mem: 300 }).pass(60);
  t.like(held, { desired: 2, waiting: [] });
  t.regex(held.notices[0].message, /not enough free memory/);
});

test("a service leaves room in its quota for an update, which then finishes under load", async (t) => {
  const { deploy, pass } = overloaded(t, { role: "shop" });
  const held = await pass(90);
  deploy({ autoscale: AUTOSCALE, role: "shop", cmd: "v2" });
  t.like(await pass(120), { deploymentId: undefined, desired: 4, counts: { ready: 4, updated: 4 } });
  t.regex(held.notices[0].message, /more than 4 instances, .* a quota limits .* kept free for updates/);
});

test("a service with one instance on each host uses every host, because an update needs no other", async (t) => {
  const fields = { autoscale: { ...AUTOSCALE, min: 1 }, constraints: [["hostname", "UNIQUE"]] };
  t.like(await overloaded(t, fields, undefined, [SMALL, SMALL, SMALL]).pass(60), { desired: 3, waiting: [] });
});

test("a new version that fits nowhere does not keep the working one from growing", async (t) => {
  const { deploy, pass } = overloaded(t, {});
  await pass(1);
  deploy({ autoscale: AUTOSCALE, cpus: 50 });
  t.like(await pass(60), { desired: 10, counts: { ready: 10, updated: 0 } });
});

test("a full store holds the count, with a notice", async (t) => {
  const { pass } = overloaded(t, {}, (cluster, run, needsSpace) => {
    if (needsSpace) throw new MesarchError("exhausted", "the framework's store is nearly full");
    return cluster.command(run);
  });
  const held = await pass(20);
  t.is(held.desired, 2);
  t.regex(held.notices[0].message, /store is nearly full/);
});

test("Marathon's PUT keeps the count and the field, unless it only scales", async (t) => {
  const { call, succeed, queries } = await startApi(t);
  const put = (body: object, query = "") => succeed(`PUT /v2/apps/shop/web?force=true${query}`, body);
  const current = () => queries.definition("/shop/web").app;
  await put(WEB);
  t.is(current().instances, 2);
  const { app: saved } = await succeed("GET /v2/apps/shop/web");
  t.false("autoscale" in saved);
  await put({ instances: 5 });
  for (const [body, query] of [[{ ...saved, cmd: "v2" }, "&partialUpdate=false"], [{ cmd: "v3", instances: 3 }], [WEB, "&partialUpdate=false"]]) {
    await put(body, query);
    t.like(current(), { cmd: body.cmd, instances: 5, autoscale: AUTOSCALE });
  }
  t.like(await call("PUT /v2/apps/shop/web?force=true", { instances: 11 }), { code: "invalid" });
  t.like(await call("PUT /v2/groups/shop?force=true", { scaleBy: 3 }), { code: "invalid" });
  await put({ autoscale: false });
  t.like(current(), { instances: 5, autoscale: undefined });
});

test("a deploy token may set the range, and a principal that may only stop services may not", async (t) => {
  const { call, succeed, queries } = await startApi(t);
  await succeed("PUT /mesarch/v1/services", { ...WEB, autoscale: undefined });
  await succeed("PUT /mesarch/v1/services?force=true", WEB, "ci");
  t.like(await call("PUT /mesarch/v1/services?force=true", { ...WEB, autoscale: { ...AUTOSCALE, max: 99 } }, "operator"), { code: "refused" });
  t.like(queries.definition("/shop/web").app, { instances: 2, autoscale: AUTOSCALE });
  await succeed("PUT /mesarch/v1/scale/shop/web?force=true&instances=0", undefined, "operator");
});
