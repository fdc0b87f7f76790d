/** Autoscaling in the services machine, with a scripted load and the real master's offers. */
import test from "ava";
import { autoscaleLines } from "../../../../../src/cli/services/autoscaling.ts";
import { runToEnd } from "../../../../../src/frameworks/common/steps.ts";
import { decide } from "../../../../../src/frameworks/services/features/autoscale/machine/decision.ts";
import { carryOut, reviewLoad, tryGrowth } from "../../../../../src/frameworks/services/features/autoscale/machine/review.ts";
import * as commands from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { defaultSettings } from "../../../../../src/frameworks/services/machine/settings.ts";
import { definitions } from "../../definitions.ts";
import { SilentCluster } from "../../silent-cluster.ts";

const S = 1_000;
const CPU = { min: 2, max: 10, cpuPercent: 50 };
const REQUESTS = { min: 2, max: 10, requestsPerSecond: 100 };
const ROUTED = { portDefinitions: [{ port: 0 }], routes: [{ host: "web.example" }] };

/** The ready instances share `demand`, which is the number of instances that it would keep exactly on target. */
class LoadedCluster extends SilentCluster {
  demand: number | undefined = 1;
  /** Replaces the sample of an instance. */
  coresOf = (_instance, cores: number): number | undefined => cores;
  fields: object = {};
  departedIngress: string | undefined;

  static serving(autoscale: object = CPU, fields: object = {}, settings: object = {}): LoadedCluster {
    const cluster = new LoadedCluster(3, settings);
    cluster.fields = { cmd: "v1", healthChecks: [{ protocol: "TCP" }], ...ROUTED, autoscale, ...fields };
    cluster.deploy();
    return cluster.pass(40);
  }

  get count(): number {
    return this.service().desired;
  }

  get decisions(): string[] {
    return this.machine.queries.events("/web").flatMap(({ kind, message }) => (kind === "scale" ? [message] : []));
  }

  get readyCommands(): string[] {
    return this.machine.queries.readyInstances("/web")!.map(({ taskId }) => this.tasks.get(taskId)!.info.command!.value!);
  }

  deploy(fields: object = {}) {
    return this.apply({ ...this.fields, ...fields }, { isAdmin: true });
  }

  plan() {
    const ready = this.demand === undefined ? [] : this.instances().filter(({ isReady }) => isReady);
    const samples = ready.map((instance) => [instance.taskId, this.coresOf(instance, (0.05 * this.demand!) / ready.length)] as const);
    const load = { cpus: new Map(samples.filter(([, cores]) => cores !== undefined)), requestsPerSecond: this.demand && this.demand * 100 };
    return this.command((state) => reviewLoad(state, "/web", { ...load, departedIngress: this.departedIngress }));
  }

  pass(seconds: number, demand: number | undefined = this.demand): this {
    this.demand = demand;
    for (let passed = 0; passed < seconds; passed += 5) {
      const plan = this.plan();
      if (plan) this.tryCommand((state) => carryOut(state, plan.to > plan.from ? runToEnd(tryGrowth(state, undefined, plan)) : plan));
      this.run(5 * S);
    }
    return this;
  }
}

test("the worked example of the decisions holds", (t) => {
  let [count, needs] = [2, []];
  const loads = new Map([
    [0, 190],
    [5, 450],
    [60, 390],
    [65, 120],
    [200, undefined],
    [205, 120],
  ]);
  const changes = [];
  for (let time = 0, requestsPerSecond; time <= 600; time += 5) {
    if (loads.has(time)) requestsPerSecond = loads.get(time);
    const decision = decide(
      REQUESTS,
      count,
      { cpuPercents: [], requestsPerSecond, starting: 0, isComplete: requestsPerSecond !== undefined },
      needs,
      time * S,
    );
    if (decision.count !== count) changes.push([time, decision.count]);
    ({ count, needs } = decision);
  }
  t.deepEqual(changes, [
    [5, 5],
    [500, 2],
  ]);
});

for (const [name, autoscale, figures] of [
  ["CPU", CPU, "CPU 125% of 0.1 cpus (target 50%)"],
  ["requests", REQUESTS, "250 requests/s per instance (target 100)"],
] as const) {
  test(`with a target for ${name}, the count rises at the first review, and falls after five minutes`, (t) => {
    const cluster = LoadedCluster.serving(autoscale);
    const { version } = cluster.service();
    t.is(cluster.pass(5, 5).count, 5);
    t.deepEqual(cluster.decisions, [`scaled up from 2 to 5: ${figures}`]);
    t.is(cluster.pass(60).pass(295, 0.5).count, 5);
    t.regex(autoscaleLines(cluster.service(), cluster.now)[0], /^autoscale: 2 to 10 instances; .*; scales down in /);
    t.is(cluster.pass(10).count, 2);
    t.is(cluster.pass(10).liveTasks().length, 2);
    t.deepEqual(cluster.machine.queries.versions("/web"), [version]);
    t.deepEqual(
      cluster.machine.queries.events("/web").filter(({ kind, message }) => kind === "health" && !message.includes("no ingress")),
      [],
    );
  });
}

test("a load that wavers around a threshold changes the count once", (t) => {
  const cluster = LoadedCluster.serving({ ...CPU, scaleDownDelaySeconds: 10 });
  for (let round = 0; round < 5; round++) cluster.pass(60, 3.1).pass(60, 2.8);
  t.is(cluster.decisions.length, 1);
});

test("the count rises in bounded steps to the maximum, where a notice and one event explain the hold", (t) => {
  const cluster = LoadedCluster.serving({ ...REQUESTS, max: 20 }).pass(120, 50);
  t.deepEqual(
    cluster.decisions.map((message) => message.split(":")[0]),
    ["scaled up from 2 to 6", "scaled up from 6 to 12", "scaled up from 12 to 20", "held at 20 of 50 needed instances"],
  );
  t.like(cluster.service().notices, [{ code: "autoscale_limited" }]);
  t.deepEqual(cluster.pass(5, 19).service().notices, []);
});

test("the CPU use of starting instances causes no further growth", (t) => {
  const cluster = LoadedCluster.serving();
  cluster.coresOf = ({ startedAt }, cores) => (cluster.now - startedAt < 25 * S ? 2 : cores);
  t.is(cluster.pass(120, 3).count, 3);
});

test("with two targets, the higher demand decides, and either one prevents a fall while it is unknown", (t) => {
  const cluster = LoadedCluster.serving({ ...CPU, requestsPerSecond: 50 });
  t.is(cluster.pass(60, 2).count, 4);
  cluster.coresOf = () => undefined;
  t.is(cluster.pass(400, 0.1).count, 4);
});

test("without data the count stays, a notice gives the reason, and the delay begins when the data returns", (t) => {
  const cluster = LoadedCluster.serving().pass(60, 5);
  cluster.demand = undefined;
  t.is(cluster.pass(400).count, 5);
  t.like(cluster.service(), { notices: [{ code: "autoscale_no_data", indexes: [0, 1, 2, 3, 4] }], autoscaling: { needed: undefined } });
  t.is(cluster.pass(290, 0.5).count, 5);
  t.is(cluster.pass(15).count, 2);
});

test("an instance without a sample adds no demand, and prevents a fall", (t) => {
  const cluster = LoadedCluster.serving().pass(60, 4);
  cluster.coresOf = ({ index }, cores) => (index === 0 ? undefined : cores);
  t.is(cluster.pass(60, 5).count, 4);
  t.is(cluster.pass(400, 0.5).count, 4);
});

for (const [name, autoscale] of Object.entries({ CPU, requests: REQUESTS, "CPU without a warm-up": { ...CPU, warmupSeconds: 0 } })) {
  test(`with a target for ${name}, a service whose instance keeps restarting shrinks, but keeps one more than it needs`, (t) => {
    const cluster = LoadedCluster.serving({ ...autoscale, min: 1 }, { healthChecks: [] }).pass(90, 6);
    cluster.coresOf = ({ startedAt }, cores) => (cluster.now - startedAt < 15 * S ? undefined : cores);
    for (let round = 0; round < 8; round++) {
      cluster.crash(cluster.tasks.get(cluster.instances()[0].taskId));
      cluster.run(S);
      cluster.pass(120, 0.4);
    }
    t.is(cluster.count, 2);
    t.is(cluster.pass(300).count, 1);
  });
}

test("a lost host causes no fall, even if the other instances cannot show its load and nothing replaces it", (t) => {
  const cluster = LoadedCluster.serving({ ...CPU, min: 1, scaleDownDelaySeconds: 10 }, { constraints: [["hostname", "UNIQUE"]] }).pass(60, 2.9);
  cluster.coresOf = () => 0.055;
  for (const { agentId } of cluster.instances().slice(1)) cluster.cutOff(agentId);
  t.is(cluster.pass(60).count, 3);
  for (const { agentId, hostState } of cluster.instances()) if (hostState) cluster.declareUnreachable(agentId);
  t.is(cluster.pass(120).count, 3);
});

test("instances that find no room do not pile up, and are given up when the load has fallen", (t) => {
  const cluster = LoadedCluster.serving(REQUESTS, { constraints: [["hostname", "UNIQUE"]] });
  t.is(cluster.pass(10, 4).pass(120, 9).count, 4);
  t.regex(cluster.service().notices.at(-1).message, /still waiting for an agent/);
  t.is(cluster.pass(310, 1).count, 2);
});

test("a takeover keeps the count and its event, and begins the delay again", (t) => {
  const cluster = LoadedCluster.serving().pass(60, 5).pass(200, 0.5);
  cluster.takeOver();
  t.is(cluster.pass(295).count, 5);
  t.is(cluster.decisions.length, 1);
  t.is(cluster.pass(60).count, 2);
});

for (const writes of [0, 1, 2, 3]) {
  test(`a takeover after ${writes} writes of a decision ends with the needed instances`, (t) => {
    const cluster = LoadedCluster.serving(REQUESTS);
    cluster.crashAfter(writes);
    cluster.pass(30, 5);
    t.like(cluster.service(), { desired: 5, app: { instances: 5 }, counts: { ready: 5 } });
    t.is(cluster.liveTasks().length, 5);
  });
}

test("an apply, a restart and a rollback keep the count, and an unchanged file changes nothing", (t) => {
  const cluster = LoadedCluster.serving(REQUESTS).pass(10, 5);
  t.like(cluster.deploy(), { changes: [{ action: "none" }], warnings: [] });
  const counted = cluster.deploy({ instances: 3 });
  t.like(counted.changes, [{ action: "none" }]);
  t.regex(counted.warnings[0], /is 5, not 3/);
  t.deepEqual(cluster.deploy({ cmd: "v2", instances: 3 }).changes[0].differences, [{ field: "cmd", from: "v1", to: "v2" }]);
  t.is(cluster.pass(60, 7).count, 7);
  const first = cluster.machine.queries.versions("/web").at(-1);
  cluster.demand = 1;
  cluster.command((state) => commands.restart(state, "/web", {}));
  t.is(cluster.pass(30).count, 7);
  cluster.command((state) => commands.rollback(state, "/web", first, { restoresCount: true }));
  t.deepEqual(cluster.pass(30).readyCommands, Array(7).fill("v1"));
});

test("a new range moves the count into it without a restart, and removing the field keeps the count", (t) => {
  const cluster = LoadedCluster.serving(REQUESTS).pass(10, 5);
  t.like(cluster.deploy({ autoscale: { ...REQUESTS, max: 3 } }).changes, [{ action: "scale", after: { instances: 3 } }]);
  cluster.pass(10);
  t.like(cluster.deploy({ autoscale: false }).changes, [{ action: "update", after: { instances: 3 } }]);
  t.is(cluster.pass(30, 9).count, 3);
});

test("a user's change needs no force while instances are added, and voids a plan from before it", (t) => {
  const cluster = LoadedCluster.serving(REQUESTS);
  cluster.demand = 4;
  const plan = cluster.plan();
  cluster.command((state) => carryOut(state, plan));
  t.like(cluster.service(), { desired: 4, deploymentId: undefined, health: { state: "waiting" } });
  cluster.deploy({ cmd: "v2" });
  cluster.command((state) => carryOut(state, { ...plan, from: 4, to: 8 }));
  t.is(cluster.count, 4);
});

test("a manual scaling works within the range and begins the delay again, and 0 suspends the service", (t) => {
  const cluster = LoadedCluster.serving(REQUESTS).pass(200);
  const scale = (count: number) => cluster.command((state) => commands.scale(state, "/web", count, {}));
  for (const count of [1, 11]) t.throws(() => scale(count), { message: /autoscaled between 2 and 10/ });
  t.regex(scale(6).warnings[0], /can change this number again/);
  t.is(cluster.pass(295).count, 6);
  t.is(cluster.pass(30).count, 2);
  scale(0);
  t.is(cluster.pass(30, 5).service().status, "suspended");
  cluster.command((state) => commands.restart(state, "/web", {}));
  t.is(cluster.pass(10).count, 0);
  cluster.deploy();
  t.is(cluster.count, 2);
});

test("during a rollout the count rises, but falls only a full delay after it", (t) => {
  const cluster = LoadedCluster.serving({ ...REQUESTS, scaleDownDelaySeconds: 20 });
  const { deploymentId } = cluster.deploy({ cmd: "v2", minReadySeconds: 60 });
  t.like(cluster.pass(10, 5).service(), { desired: 5, deploymentId });
  t.is(cluster.pass(50, 1).count, 5);
  t.deepEqual(cluster.pass(60).readyCommands, ["v2", "v2"]);
});

for (const [name, fields] of Object.entries({
  "has stopped": { cmd: "sick", progressDeadlineSeconds: 20 },
  "keeps trying": { cmd: "sick" },
  "has a failed release step": { cmd: "v2", releaseStep: "crash" },
})) {
  test(`after a rollout that ${name}, the working version grows and shrinks, and the failure stays`, (t) => {
    const cluster = LoadedCluster.serving({ ...CPU, scaleDownDelaySeconds: 30 });
    cluster.deploy(fields);
    const { rollout, deploymentId } = cluster.pass(name === "keeps trying" ? 610 : 30).service();
    t.is(rollout.state, "failed");
    t.deepEqual(cluster.pass(60, 5).readyCommands, Array(5).fill("v1"));
    cluster.takeOver();
    t.deepEqual(cluster.pass(90, 0.5).readyCommands, ["v1", "v1"]);
    t.like(cluster.service(), { rollout, deploymentId });
  });
}

for (const [name, autoscale] of Object.entries({ "an autoscaled version": REQUESTS, "a version with a fixed count": false })) {
  test(`growth does not postpone an automatic rollback to ${name}, which keeps the count`, (t) => {
    const cluster = LoadedCluster.serving(autoscale, { instances: 2 });
    cluster.deploy({ cmd: "sick", autoscale: REQUESTS, autoRollback: true, progressDeadlineSeconds: 60 });
    cluster.pass(20, 3).pass(20, 4).pass(15, 5);
    t.is(cluster.service().rollout.state, "rolling");
    t.is(cluster.pass(10).service().app.cmd, "v1");
    t.deepEqual(cluster.pass(10).readyCommands, Array(5).fill("v1"));
    t.is(cluster.pass(20, 6).service().rollout.state, "rolled_back");
  });
}

test("the maximum counts against the limit of instances when the definition is applied", (t) => {
  const cluster = LoadedCluster.serving(CPU, {}, { capacity: { ...defaultSettings.capacity, instances: 12 } });
  t.throws(() => cluster.deploy({ autoscale: { ...CPU, max: 13 } }), { message: /at most 12 instances/ });
  t.throws(() => cluster.apply({ id: "other", instances: 3 }), { message: /at most 12 instances/ });
  cluster.apply({ id: "other", instances: 2 });
  t.is(cluster.pass(90, 20).count, 10);
});

for (const [message, fields] of [
  [/must be an object/, { autoscale: true }],
  [/needs max/, { autoscale: { cpuPercent: 70 } }],
  [/needs a target/, { autoscale: { max: 3 } }],
  [/min: is greater than max/, { autoscale: { ...CPU, min: 11 } }],
  [/min: must be at least 1/, { autoscale: { ...CPU, min: 0 } }],
  [/minReplicas: is not a field of autoscale/, { autoscale: { ...CPU, minReplicas: 3 } }],
  [/runs on every host/, { everyHost: true }],
  [/release step/, { releaseStep: true }],
  [/persistent volumes/, { container: { volumes: [{ containerPath: "data", persistent: { size: 8 } }] } }],
  [/CPU limit is 100%/, { autoscale: { ...CPU, cpuPercent: 100 }, resourceLimits: { cpus: 1 } }],
  [/needs an HTTP route/, { autoscale: REQUESTS }],
  [/needs an HTTP route/, { autoscale: REQUESTS, ...ROUTED, routes: [{ publicPort: 7000 }] }],
  [/primaryCheck/, { autoscale: REQUESTS, ...ROUTED, primaryCheck: { path: "/primary" } }],
] as const) {
  test(`a definition with ${JSON.stringify(fields)} is refused`, (t) => {
    t.throws(() => definitions({ id: "web", cmd: "serve", autoscale: CPU, ...fields }), { message });
  });
}

test("while an ingress that has left may still serve requests, the count rises but does not fall", (t) => {
  const cluster = LoadedCluster.serving(REQUESTS);
  cluster.departedIngress = "b";
  t.is(cluster.pass(30, 4).count, 4);
  t.is(cluster.pass(600, 1).count, 4);
  cluster.departedIngress = undefined;
  t.is(cluster.pass(320, 1).count, 2);
});

test("I77: after a restore, a replaced instance on an unreachable host does not keep the count from falling", (t) => {
  const cluster = LoadedCluster.serving().pass(60, 4);
  const restore = cluster.backUp();
  cluster.deploy({ cmd: "v2" });
  const { agentId } = cluster.pass(60).instances()[0]!;
  restore();
  cluster.run(S);
  cluster.cutOff(agentId);
  cluster.declareUnreachable(agentId);
  t.is(cluster.pass(60).count, 4);
  t.true(cluster.command(({ orphans }) => orphans.byTaskId.size) > 0);
  t.is(cluster.pass(400, 0.5).count, 2);
});

test("a fall stops only the surplus instances, and none of another service", (t) => {
  const cluster = LoadedCluster.serving();
  cluster.apply({ id: "/other", instances: 3 });
  const taskIds = (id) => cluster.liveTasks(id).map((task) => task.id);
  cluster.pass(120, 4);
  const [own, others] = [taskIds("/web"), taskIds("/other")];
  cluster.pass(420, 1);
  t.deepEqual([own.length, others.length, taskIds("/other")], [4, 3, others]);
  t.deepEqual(
    taskIds("/web").map((id) => own.includes(id)),
    [true, true],
  );
});
