/** Why instances wait or fail, as the API explains it from the state of a master. */
import test from "ava";
import { TaskState, TaskStatus_Reason } from "../../../../src/sdk/index.ts";
import { remove } from "../../../../src/frameworks/services/machine/commands/commands.ts";
import { SMALL, start } from "./with-master.ts";

const FIXED_PORT = { portDefinitions: [{ port: 31005 }], requirePorts: true };
const volume = (size: number) => ({ container: { type: "MESOS", volumes: [{ containerPath: "data", mode: "RW", persistent: { size } }] } });

/** The dry run must give the answer that the service has after the real allocator has had its chance. */
async function waits(t, { agents, before, fields }, message: string) {
  const world = start(agents);
  before?.(world);
  const warnings = await world.dryRun(fields);
  world.deploy(fields, { force: true });
  const { waiting, health } = await world.view();
  t.like(waiting, [{ code: "offers", message }]);
  t.is(health.reason, message);
  t.true(warnings.at(-1)?.endsWith(`: ${message}. ${waiting[0].remedy}`), warnings.join());
}

test("no agents", waits, { agents: [], fields: {} }, "the cluster has no agents");
test("no GPUs", waits, { fields: { gpus: 1 } }, "not enough GPUs: needs 1; the largest agent has 0");
test("a volume that is too large", waits, { fields: volume(2048) }, "not enough disk space: needs 2 GiB; the largest agent has 1 GiB");
test(
  "more instances than there is room for",
  waits,
  { agents: [SMALL, SMALL], fields: { mem: 400, instances: 5 } },
  "not enough free memory: needs 400 MiB, with at most 224 MiB free (2 of 2 agents)",
);
test(
  "several causes are counted, with the closest miss first",
  waits,
  {
    agents: [{ ...SMALL, attributes: { rack: "a" } }, SMALL, { ...SMALL, attributes: { rack: "b" } }],
    fields: { cpus: 3, constraints: [["rack", "IS", "b"]] },
  },
  "not enough CPUs: needs 3; the largest of these agents has 2 (1 of 3 agents); the constraint rack:IS:b is not met: agents have a, no rack (2 of 3 agents)",
);
test(
  "more unique instances than hosts",
  waits,
  { fields: { instances: 2, constraints: [["hostname", "UNIQUE"]] } },
  "the constraint hostname:UNIQUE allows no further instance",
);
test("two instances with one fixed port", waits, { fields: { ...FIXED_PORT, instances: 2 } }, "another of its instances holds port 31005");
test(
  "the service that holds a port is not named",
  waits,
  { before: ({ deploy }) => deploy({ id: "other", ...FIXED_PORT }), fields: FIXED_PORT },
  "another task or a reservation holds port 31005",
);
test(
  "the role of a reservation is not named",
  waits,
  { agents: [{ resources: "cpus:1;cpus(other):3;mem:1024;ports:[31000-31009]" }], fields: { cpus: 2 } },
  "too much is reserved: needs 2 CPUs, and may use at most 1 on one agent",
);
test(
  "the role of a guarantee is not named",
  waits,
  { before: ({ setQuota }) => setQuota("other", { guarantees: { cpus: 1.5 } }), fields: { cpus: 1 } },
  "the quota guarantees of other roles hold back the free CPUs",
);
test(
  "an update at the quota limit",
  waits,
  {
    before: ({ setQuota, deploy }) => {
      setQuota("shop", { limits: { cpus: 1 } });
      deploy({ role: "shop/web", cpus: 0.5, instances: 2 });
    },
    fields: { role: "shop/web", cpus: 0.5, instances: 2, cmd: "new" },
  },
  "the quota of role shop limits CPUs to 1: needs 0.5, with 0 left",
);
test(
  "a drained agent",
  waits,
  { before: ({ cluster }) => cluster.drain(cluster.agents[0]), fields: {} },
  "a maintenance window or a drain excludes agent0",
);
test(
  "an unreachable agent",
  waits,
  { before: ({ cluster }) => cluster.setReachable(cluster.agents[0], false), fields: {} },
  "the masters have no connection to agent0",
);
test(
  "an instance that outgrows the host of its volume",
  waits,
  { agents: [SMALL], before: ({ deploy }) => deploy(volume(10)), fields: { ...volume(10), mem: 4128 } },
  "waiting for its volume on agent0: not enough memory: needs 4 GiB; that agent has 1 GiB",
);

test("a dry run does not warn of updates that fit once old instances have stopped", async (t) => {
  for (const fields of [
    { ...FIXED_PORT, mem: 1000, upgradeStrategy: { minimumHealthCapacity: 0 } },
    { ...FIXED_PORT, mem: 1000, ...volume(1000) },
    { mem: 300, instances: 2 },
    { constraints: [["hostname", "UNIQUE"]] },
  ]) {
    const { cluster, deploy, dryRun } = start();
    deploy(fields);
    t.deepEqual([await dryRun(fields), await dryRun({ ...fields, cmd: "new" })], [[], []]);
    deploy({ ...fields, cmd: "new" });
    cluster.run(60_000);
    t.is(cluster.service().status, "running");
  }
});

const BATCH = { id: "filler", role: "low", priority: "batch", cpus: 0.5, instances: 4 };
const NO_CPUS = "not enough free CPUs: needs 1, with at most 0 free";

test("a dry run does not warn if batch tasks would give way", async (t) => {
  const { cluster, deploy, dryRun } = start();
  deploy(BATCH);
  t.deepEqual(await dryRun({ cpus: 1, instances: 2 }), []);
  t.regex((await dryRun({ cpus: 1, instances: 3 })).join(), /has room for 2 of 3 instances/);
  deploy({ cpus: 1, instances: 2 });
  t.is(cluster.service().counts.ready, 2);
});

test("a batch task preempts nothing", waits, { before: ({ deploy }) => deploy(BATCH), fields: { cpus: 1, priority: "batch" } }, NO_CPUS);
test(
  "a task below a batch role preempts nothing",
  waits,
  {
    before: ({ cluster, deploy }) => {
      cluster.operator("setRolePriority", { role: "spark", priority: "batch" });
      deploy(BATCH);
    },
    fields: { cpus: 1, role: "spark/etl" },
  },
  NO_CPUS,
);
test(
  "a guarantee protects batch tasks",
  waits,
  {
    before: ({ setQuota, deploy }) => {
      setQuota("low", { guarantees: { cpus: 1.5 } });
      deploy(BATCH);
    },
    fields: { cpus: 1 },
  },
  "the quota guarantees of other roles hold back the free CPUs",
);

test("a quota or a disk that kept volumes fill names those that the caller may see", async (t) => {
  for (const limits of [{ disk: 700 }, {}]) {
    const { cluster, deploy, view, setQuota } = start();
    setQuota("shop", { limits });
    deploy({ id: "old", role: "shop/db", ...volume(600) }, { owner: { principal: "alice" } });
    cluster.command((state) => remove(state, "/old", {}));
    deploy({ role: "shop", ...volume(600) }, { owner: { principal: "bob" } });
    t.regex((await view()).waiting[0].remedy, /kept volumes of \/old .*mesarch data purge/);
    t.notRegex((await view("bob")).waiting[0].remedy, /old/);
  }
});

test("a dry run adds up the services of a file", async (t) => {
  const apps = ["a", "b"].map((id) => ({ id, cmd: "serve", cpus: 0.1, mem: 300, instances: 2 }));
  const { warnings } = await start().call("PUT /mesarch/v1/services?dryRun=true", { apps });
  t.regex(warnings.join("\n"), /^\/b has room for 1 of 2 instances: not enough free memory/);
});

test("a port that would not be opened, and a field that leaves nothing to run, are named", async (t) => {
  const { call, dryRun } = start();
  t.regex((await dryRun({ ports: [80] })).join(), /does not get port 80, but any free port in \$PORT0.* routes/);
  const remedyFor = async (fields) => (await call("PUT /mesarch/v1/services", fields)).remedy;
  t.is(await remedyFor({ id: "web", image: "nginx" }), "Move it to container.docker.image.");
  t.regex(await remedyFor({ id: "web", command: "serve" }), /^Use cmd/);
  t.is(await remedyFor({ name: "web", cmd: "serve" }), "Did you mean id?");
});

test("a release step that fits nowhere is explained", async (t) => {
  const { deploy, view } = start();
  deploy({ mem: 2048, releaseStep: { cmd: "migrate" } });
  t.regex((await view()).releaseStep.message, /needs 2 GiB; the largest agent has 1 GiB/);
});

test("the health and the events of a rollout that never found room quote no offer", async (t) => {
  for (const fields of [{ mem: 2048 }, { mem: 2048, releaseStep: { cmd: "migrate" } }, { role: "shop" }]) {
    const { call, deploy, view, setQuota } = start();
    setQuota("shop", { limits: { cpus: 0, mem: 0 } });
    deploy({ ...fields, progressDeadlineSeconds: 10 });
    const { health } = await view();
    t.regex(health.reason, /^no progress for 10 s: .*available to it/);
    t.notRegex(JSON.stringify([health, await call("GET /mesarch/v1/events/web")]), /offer/);
  }
});

test("a caller who may not see the role gets neither its name nor its figures", async (t) => {
  const { deploy, view, setQuota } = start();
  setQuota("shop", { limits: { cpus: 1.25 } });
  deploy({ role: "shop/web", cpus: 2 }, { owner: { principal: "bob" } });
  const { waiting } = await view("bob");
  t.is(waiting[0].message, "a quota limits the CPUs of its role");
  t.notRegex(JSON.stringify(waiting), /shop|1\.25/);
});

test("a dependency that waits for its turn causes no warning", async (t) => {
  const { deploy, view } = start();
  deploy({ id: "migrate", releaseStep: true });
  deploy({ id: "api", dependencies: ["/migrate"] });
  deploy({ dependencies: ["/api"] });
  t.deepEqual((await view()).notices, []);
});

test("an unhealthy dependency is named to callers who may see it", async (t) => {
  const { deploy, view } = start();
  deploy({ id: "db", cmd: "crash" });
  deploy({ dependencies: ["/db"] }, { owner: { principal: "bob" } });
  t.like((await view()).notices, [{ message: "its dependency /db is failing. See mesarch service status /db" }]);
  t.deepEqual((await view("bob")).notices, []);
});

test("an unhealthy service in a group that it depends on is named", async (t) => {
  const { deploy, view } = start();
  deploy({ id: "data/cache" });
  deploy({ id: "data/sql/db", cmd: "crash" });
  deploy({ dependencies: ["/data"] }, { owner: { principal: "bob" } });
  const messages = (await view()).notices.map(({ message }) => message);
  t.deepEqual(messages, ["its dependency /data/sql/db is failing. See mesarch service status /data/sql/db"]);
  t.deepEqual((await view("bob")).notices, []);
});

test("a failure has a remedy if its status shows one", (t) => {
  const { cluster, deploy } = start();
  deploy({ id: "done", cmd: "exit 0" });
  t.regex(cluster.service("/done").lastFailure.remedy, /must keep running/);
  deploy({});
  cluster.report(cluster.liveTasks("/web")[0], { state: TaskState.TASK_FAILED, reason: TaskStatus_Reason.REASON_CONTAINER_LIMITATION_MEMORY });
  cluster.run(0);
  t.regex(cluster.service().lastFailure.remedy, /^Raise mem/);
});

test("the remedy for a service that fits on no agent also names its Compose key", async (t) => {
  const resourceLimits = { mem: "unlimited" };
  const world = start();
  t.regex((await world.dryRun({ mem: 2048 })).at(-1), /Lower mem, which is in MiB, or add a larger agent\.$/);
  t.regex((await world.dryRun({ cpus: 64, resourceLimits })).at(-1), /Lower deploy\.resources\.reservations\.cpus in its Compose file/);
  world.deploy({ mem: 2048, resourceLimits });
  t.regex((await world.view()).waiting[0].remedy, /^Lower mem_reservation in its Compose file, or mem in its definition, or add/);
});

test("the remedy for a Compose service on a full host names the default reservation and its keys", async (t) => {
  const world = start();
  world.deploy({ mem: 256, cpus: 0.01, instances: 100, resourceLimits: { mem: "unlimited" } });
  t.regex((await world.view()).waiting[0].remedy, /without mem_reservation reserves 256 MiB.*defaultMemReservation/);
});

test("the remedy for a lack of memory names the limit or the reservation, also by its Compose key", (t) => {
  const remedyFor = (mem, status) => {
    const { cluster, deploy } = start();
    deploy({ resourceLimits: { mem } });
    cluster.report(cluster.liveTasks("/web")[0], { state: TaskState.TASK_FAILED, ...status });
    cluster.run(0);
    return cluster.service().lastFailure.remedy;
  };
  t.regex(remedyFor(512, { reason: TaskStatus_Reason.REASON_CONTAINER_LIMITATION_MEMORY }), /^Raise mem_limit .* resourceLimits\.mem/);
  t.regex(remedyFor("unlimited", { labels: { labels: [{ key: "mesarch.memory_shortage", value: "true" }] } }), /Raise mem_reservation/);
});

test("a check's failure survives a takeover, and goes when the check passes", (t) => {
  const { cluster, deploy } = start();
  deploy({ cmd: "sick", healthChecks: [{ protocol: "COMMAND", command: { value: "curl localhost" } }] });
  const report = (value, more = {}) => {
    cluster.report(cluster.liveTasks()[0], { labels: { labels: [{ key: "mesarch.health_failure", value }] }, ...more });
    cluster.run(0);
  };
  report("127");
  cluster.takeOver();
  cluster.run(1_000);
  t.regex(cluster.service().notices[0].message, /command: exit status 127\. The check's program is missing/);
  report("", { healthy: true });
  t.deepEqual(cluster.instances()[0].checks, [{ kind: "health", isPassing: true, result: "command: passed" }]);
});
