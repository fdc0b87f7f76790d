/** A definition that release 0.9.0 stored stays reachable until an `apply` has declared its ports. */
import test from "ava";
import { labelOf } from "../../../../../src/core/model/labels.ts";
import { PUBLIC_PORTS_LABEL } from "../../../../../src/core/model/network/public-ports.ts";
import { documentOf } from "../../../../../src/frameworks/common/documents/document.ts";
import { readDefinitions } from "../../../../../src/frameworks/services/definitions/read-definitions.ts";
import { writeAppWithLegacyFields } from "../../../../../src/frameworks/services/definitions/write-app.ts";
import { Meter } from "../../../../../src/frameworks/services/features/usage/meter.ts";
import { apply } from "../../../../../src/frameworks/services/machine/commands/apply.ts";
import { restart, rollback, scale } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { SimulatedCluster } from "../../driver.ts";

const HTTP = { port: 80, public: true };
const SETTLED_MS = 60_000;

/** Returns a cluster whose service `/web` has two versions, stored in the format of 0.9.0. */
function upgradedCluster(isRestricted = true): SimulatedCluster {
  const cluster = new SimulatedCluster(3, { isAccessRestricted: () => isRestricted });
  for (const cmd of ["first", "serve"]) {
    cluster.apply({ cmd });
    cluster.run(SETTLED_MS);
  }
  storeAsEarlierRelease(cluster, [...cluster.store.keys()]);
  cluster.command((state) => restart(state, "/web", {}));
  cluster.run(SETTLED_MS);
  return cluster;
}

function storeAsEarlierRelease(cluster: SimulatedCluster, keys: readonly string[]): void {
  for (const key of keys.filter((each) => each.startsWith("version/"))) {
    const { closesPorts: _closes, ...record } = JSON.parse(new TextDecoder().decode(cluster.store.get(key)));
    cluster.store.set(key, new TextEncoder().encode(JSON.stringify(record)));
  }
  cluster.takeOver();
  cluster.run(0);
}

function report(cluster: SimulatedCluster, ...openPorts: string[]): void {
  for (const { taskId, agentId } of cluster.instances()) {
    cluster.command((state) => new Meter().recordTasks(state, { agentId: agentId!, tasks: [{ taskId, openPorts }] }));
  }
}

/** Returns the public ports of each task after the rollout. The agent leaves a task without the label open. */
function exposure(cluster: SimulatedCluster): string[] {
  cluster.run(SETTLED_MS);
  return cluster.liveTasks().map(({ info }) => labelOf(info, PUBLIC_PORTS_LABEL) ?? "open");
}

test("19.6 a new service is closed, except for its public listenPorts, also after a takeover", (t) => {
  const cluster = new SimulatedCluster();
  cluster.apply({});
  cluster.takeOver();
  cluster.command((state) => restart(state, "/web", { force: true }));
  t.deepEqual(exposure(cluster), [""]);
  cluster.apply({ listenPorts: [HTTP, { port: 5432, public: false }, { port: 53, endPort: 54, protocol: "tcp,udp", public: true }] });
  t.deepEqual(exposure(cluster), ["80/tcp,53-54/tcp,53-54/udp"]);
});

test("19.6 a stored definition stays open through a restart, scaling, a rollback and a takeover", (t) => {
  const cluster = upgradedCluster();
  t.deepEqual(exposure(cluster), ["open"]);
  report(cluster, "80/tcp");
  cluster.command((state) => scale(state, "/web", 2, {}));
  t.deepEqual(exposure(cluster), ["open", "open"]);
  const scaling = readDefinitions(documentOf({ id: "/web", instances: 3 }), { current: () => cluster.service().app });
  cluster.command((state) => apply(state, scaling, { owner: { principal: "" } }));
  t.deepEqual(exposure(cluster), ["open", "open", "open"]);
  cluster.takeOver();
  const [first] = cluster.command((state) => [...state.services.get("/web")!.versions.keys()]);
  cluster.command((state) => rollback(state, "/web", first, {}));
  t.deepEqual(exposure(cluster), ["open", "open", "open"]);
});

test("19.6 a client that sends back the whole app with another number of instances only scales it", (t) => {
  const cluster = upgradedCluster();
  report(cluster, "80/tcp");
  const sendBack = (fields: object): unknown => {
    const { app, version } = cluster.service();
    const response = { ...writeAppWithLegacyFields(app), opensAllPorts: undefined, version, ...fields };
    const history = { versions: [{ version, app }], isRedacted: false };
    const definitions = readDefinitions(documentOf(response), { current: () => app, history: () => history });
    return cluster.command((state) => apply(state, definitions, { owner: { principal: "" } }));
  };
  t.throws(() => sendBack({ instances: 2, cmd: "other" }), { code: "invalid", message: /80\/tcp/ });
  sendBack({ instances: 2 });
  t.deepEqual(exposure(cluster), ["open", "open"]);
});

test("19.6 status lists the open ports, and apply is refused until the file declares each", (t) => {
  const cluster = upgradedCluster();
  report(cluster, "80/tcp", "53/udp", "41234/tcp");
  t.regex(cluster.service().notices!.find(({ code }) => code === "ports_open")!.message, /ports 53\/udp, 80\/tcp, 41234\/tcp\b.*listenPorts/);
  t.throws(() => cluster.apply({}, { dryRun: true }), { code: "invalid", message: /53\/udp, 80\/tcp, 41234\/tcp/ });
  t.throws(() => cluster.apply({ listenPorts: [HTTP, { port: 53, public: false }] }, { force: true }), { message: /on port 53\/udp,/ });
  cluster.apply({ listenPorts: [HTTP, { port: 53, protocol: "udp", public: false }] });
  t.deepEqual(exposure(cluster), ["80/tcp"]);
});

test("19.6 a rollback after that apply neither opens the private port nor cuts off the public one", (t) => {
  const cluster = upgradedCluster();
  report(cluster, "80/tcp", "5432/tcp");
  cluster.apply({ cmd: "third", listenPorts: [HTTP, { port: 5432, public: false }] });
  cluster.run(SETTLED_MS);
  cluster.command((state) => rollback(state, "/web", undefined, {}));
  t.deepEqual(exposure(cluster), ["80/tcp"]);
  t.is(cluster.liveTasks()[0]!.info.command!.value, "serve");
  cluster.takeOver();
  cluster.crash(cluster.liveTasks()[0]!);
  t.deepEqual(exposure(cluster), ["80/tcp"]);
});

test("19.6 applying an unchanged file of a service without open ports restarts nothing, and closes its next instance", (t) => {
  const cluster = upgradedCluster();
  const [task] = cluster.liveTasks();
  report(cluster);
  t.like(cluster.apply({}).changes, [{ action: "update" }]);
  t.like(cluster.apply({}).changes, [{ action: "none" }]);
  cluster.run(SETTLED_MS);
  t.deepEqual(cluster.liveTasks(), [task]);
  const known = new Set(cluster.store.keys());
  cluster.command((state) => scale(state, "/web", 2, {}));
  // An instance of 0.9.0 may scale it during the upgrade.
  storeAsEarlierRelease(cluster, [...new Set(cluster.store.keys()).difference(known)]);
  cluster.crash(task!);
  t.deepEqual(exposure(cluster), ["", ""]);
});

test("19.6 ports that no agent has reported do not count as none, unless access is unrestricted", (t) => {
  const cluster = upgradedCluster();
  t.throws(() => cluster.apply({}), { code: "conflict", message: /no agent has reported/ });
  cluster.apply({ listenPorts: [] });
  t.deepEqual(exposure(cluster), [""]);
  t.like(upgradedCluster(false).apply({}).changes, [{ action: "update" }]);
});
