/** Services whose instances name each other in their templates, and groups of services that depend on each other. */
import test from "ava";
import * as commands from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { wipe } from "../../../../../src/frameworks/services/machine/commands/volume-commands.ts";
import { volumesOf } from "../../../../../src/frameworks/services/machine/volumes/storage-changes.ts";
import { TaskState } from "../../../../../src/sdk/index.ts";
import { SimulatedCluster, type SimulatedTask } from "../../driver.ts";

const MINUTE = 60_000;
const ENSEMBLE = {
  instances: 3,
  constraints: [["hostname", "UNIQUE"]],
  container: { volumes: [{ containerPath: "data", persistent: { size: 100 } }] },
  portDefinitions: [{ name: "peer" }],
  templates: [{ env: "PEERS", text: [0, 1, 2].map((index) => `{{address web ${index}}}:{{port web ${index} peer}}`).join() }],
};
const DATABASE = {
  container: { volumes: [{ containerPath: "data", persistent: { size: 8 } }] },
  startOrder: "SEQUENTIAL",
  healthChecks: [{ protocol: "COMMAND", command: { value: "check" } }],
  maxLaunchDelaySeconds: 5,
};

function withOldDatabase(instances: number): SimulatedCluster {
  const cluster = new SimulatedCluster();
  cluster.apply({ ...DATABASE, cmd: "old", instances });
  cluster.run(MINUTE);
  return cluster;
}

/** The failing tasks become unhealthy, and crash once the new version is applied. From then on, the old version crashes at each start. */
function correctDatabase(cluster: SimulatedCluster, failing: readonly SimulatedTask[], instances: number): void {
  const bystanders = cluster.liveTasks().filter((task) => !failing.includes(task));
  for (const task of failing) cluster.report(task, { healthy: false });
  cluster.run(0);
  cluster.apply({ ...DATABASE, cmd: "new", instances }, { force: true });
  cluster.onStep = (): void => {
    const others = cluster.liveTasks().filter((task) => !bystanders.includes(task));
    for (const { info } of others) if (info.command.value === "old") info.command = { ...info.command, value: "crash" };
  };
  for (const task of failing) cluster.crash(task);
}

function commandsOf(cluster: SimulatedCluster): string[] {
  return cluster.liveTasks().map(({ info }) => info.command.value);
}

function peersOf({ info }: SimulatedTask): string {
  return Buffer.from(info.command!.environment!.variables.find(({ name }) => name === "PEERS")!.secret!.value!.data!).toString();
}

/** Returns what each instance was given, and what it should have been given. */
function addresses(cluster: SimulatedCluster): [string[], string[]] {
  const tasks = cluster.liveTasks("/web").toSorted((a, b) => Number(a.env["MESARCH_INSTANCE_INDEX"]) - Number(b.env["MESARCH_INSTANCE_INDEX"]));
  const actual = tasks.map(({ env }) => `${env["MESARCH_HOST_ADDRESS"]}:${env["PORT_PEER"]}`).join();
  return [tasks.map(peersOf), [actual, actual, actual]];
}

test("instances that name each other all start with each other's addresses, wherever the framework crashes", (t) => {
  for (let effects = 0; effects < 80; effects++) {
    const cluster = new SimulatedCluster();
    cluster.apply(ENSEMBLE);
    cluster.crashAfter(effects);
    cluster.run(20_000);
    t.deepEqual(...addresses(cluster), `after ${effects} writes and calls`);
    t.like(cluster.service(), { status: "running", lastFailure: undefined });
  }
});

test("no instance starts while a named one has no agent, and the status gives both reasons", (t) => {
  const cluster = new SimulatedCluster();
  cluster.setReachable(cluster.agents[2]!, false);
  cluster.apply(ENSEMBLE);
  cluster.run(MINUTE);
  t.deepEqual(cluster.liveTasks(), []);
  t.like(cluster.service().waiting, [
    { message: "a template names instance 2, which has no address yet", indexes: [0, 1] },
    { code: "offers", indexes: [2] },
  ]);
  cluster.setReachable(cluster.agents[2]!, true);
  cluster.run(MINUTE);
  t.deepEqual(...addresses(cluster));
});

test("a corrected definition replaces instances that fit no agent", (t) => {
  const cluster = new SimulatedCluster();
  cluster.apply({ ...ENSEMBLE, mem: 100_000 });
  cluster.run(MINUTE);
  cluster.apply(ENSEMBLE, { force: true });
  cluster.run(MINUTE);
  t.deepEqual(...addresses(cluster));
});

test("instances that name each other keep a sequential start", (t) => {
  const cluster = new SimulatedCluster();
  cluster.apply({ ...ENSEMBLE, startOrder: "SEQUENTIAL" });
  let most = 0;
  cluster.onStep = (): void => void (most = Math.max(most, cluster.liveTasks("/web").length - cluster.service().counts.ready));
  cluster.run(MINUTE);
  t.is(most, 1);
  t.deepEqual(...addresses(cluster));
});

test("a correction replaces a crashing instance for which the new indexes of a sequential start wait", (t) => {
  const cluster = withOldDatabase(1);
  correctDatabase(cluster, cluster.liveTasks(), 2);
  cluster.run(2 * MINUTE);
  t.deepEqual([commandsOf(cluster), cluster.service().status], [["new", "new"], "running"]);
});

test("a correction begins in the crashing index of a sequential start, and keeps the ready instance until others are ready", (t) => {
  const cluster = withOldDatabase(2);
  const [bystander, failing] = cluster.liveTasks();
  correctDatabase(cluster, [failing], 3);
  const { onStep } = cluster;
  let readyWithoutBystander: number | undefined;
  cluster.onStep = (): void => {
    onStep();
    if (!cluster.liveTasks().includes(bystander)) readyWithoutBystander ??= cluster.service().counts.ready;
  };
  cluster.run(3 * MINUTE);
  t.deepEqual([commandsOf(cluster), readyWithoutBystander], [["new", "new", "new"], 2]);
});

test("a correction starts although the old version crashes in several indexes of a sequential start", (t) => {
  const cluster = withOldDatabase(2);
  correctDatabase(cluster, cluster.liveTasks(), 3);
  cluster.run(3 * MINUTE);
  t.deepEqual([commandsOf(cluster), cluster.service().status], [["new", "new", "new"], "running"]);
});

test("a correction of a sequential start does not wait for an index that was scaled away and has kept its volume", (t) => {
  const cluster = withOldDatabase(3);
  cluster.apply({ ...DATABASE, cmd: "old", instances: 1 });
  cluster.run(MINUTE);
  cluster.command((state) => wipe(state, "/web", volumesOf(state.services.get("/web")).find(({ index }) => index === 1).persistenceId));
  cluster.run(MINUTE);
  correctDatabase(cluster, cluster.liveTasks(), 2);
  cluster.run(3 * MINUTE);
  t.deepEqual([commandsOf(cluster), cluster.service().status], [["new", "new"], "running"]);
});

test("instances wait for a seed without failing, and need no extra task", (t) => {
  const cluster = new SimulatedCluster();
  cluster.apply({ ...ENSEMBLE, templates: [{ env: "SEED", text: "{{address web 0}}" }] });
  cluster.run(MINUTE);
  t.like(cluster.service(), { status: "running", lastFailure: undefined });
  t.is(cluster.tasks.size, 3);
});

test("a refused reservation is reported as a failure, and repeated", (t) => {
  const cluster = new SimulatedCluster();
  cluster.apply(ENSEMBLE);
  cluster.run(0);
  t.like(cluster.service().counts, { staged: 3, stopping: 0 });
  cluster.report(cluster.liveTasks()[0]!, { state: TaskState.TASK_ERROR, message: "refused" });
  cluster.run(2 * MINUTE);
  t.like(cluster.service().lastFailure, { message: "refused" });
  t.deepEqual(...addresses(cluster));
});

test("restarting a group replaces its services in the order of their dependencies, and no others", (t) => {
  const cluster = new SimulatedCluster();
  cluster.apply({ id: "shop/web", dependencies: ["z/db"] });
  cluster.apply({ id: "shop/z/db" });
  cluster.apply({ id: "shopping" });
  cluster.run(MINUTE);
  const before = cluster.tasks.size;
  cluster.command((state) => commands.restart(state, "/shop", {}));
  cluster.run(MINUTE);
  t.deepEqual(Array.from(cluster.tasks.values(), ({ env }) => env["MARATHON_APP_ID"]).slice(before), ["/shop/z/db", "/shop/web"]);
  for (const id of ["/", "/missing"]) t.throws(() => cluster.command((state) => commands.restart(state, id, {})), { code: "not_found" });
});
