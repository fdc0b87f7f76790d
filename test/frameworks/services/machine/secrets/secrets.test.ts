import test from "ava";
import { cancelDeployment, remove, rollback } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { putSecret, removeSecret } from "../../../../../src/frameworks/services/machine/secrets/secrets.ts";
import { SimulatedCluster } from "../../driver.ts";

const healthChecks = [{ protocol: "COMMAND", command: { value: "check" }, maxConsecutiveFailures: 0 }];
const KEY = { secrets: { key: { source: "key" } }, env: { KEY: { secret: "key" } } };
const SMALL = { id: "web", cpus: 0.1, mem: 32, minReadySeconds: 0, healthChecks, progressDeadlineSeconds: 10 };
const web = (cmd, more = {}) => ({ ...SMALL, ...KEY, cmd, ...more });
const AUTOMATIC = { autoRollback: true };

/** The service /web works with the value A. */
function start(more = {}) {
  const cluster = new SimulatedCluster(2);
  const set = (value, options = {}) => cluster.command((state) => putSecret(state, "", "key", Buffer.from(value), options));
  const deploy = (definition, ms = 25_000) => {
    const result = cluster.apply(definition, { force: true });
    cluster.run(ms);
    return result;
  };
  const release = (value, definition, ms?) => {
    set(value, { isRelease: true });
    return deploy(definition, ms);
  };
  /** Returns the value that an instance gets after a crash. */
  const launched = () => {
    for (const task of cluster.liveTasks("/web")) cluster.crash(task);
    cluster.run(20_000);
    const { variables } = cluster.liveTasks("/web")[0].info.command.environment;
    return Buffer.from(variables.find(({ name }) => name === "KEY").secret.value.data).toString();
  };
  const rollBack = (version?) => cluster.command((state) => rollback(state, "/web", version, { force: true }));
  const isKept = () =>
    Buffer.from(cluster.store.get("changed//key") ?? "")
      .toString()
      .includes("previous");
  const first = release(more["value"] ?? "A", web("v1", more["fields"]));
  return { cluster, set, deploy, release, launched, rollBack, isKept, first };
}

test("an automatic rollback returns the previous value, wherever the framework dies", (t) => {
  for (let effects = 0; effects < 8; effects++) {
    const { cluster, release, launched, isKept } = start();
    release("B", web("sick", AUTOMATIC), 9_000);
    t.true(isKept());
    cluster.crashAfter(effects);
    cluster.run(20_000);
    t.deepEqual([cluster.service().app.cmd, launched(), isKept()], ["v1", "A", false], `after ${effects} effects`);
  }
});

test("the previous value is kept although a takeover interrupts the write of the new one", (t) => {
  for (let effects = 0; effects < 2; effects++) {
    const { cluster, set, release, launched } = start();
    cluster.crashAfter(effects);
    set("B", { isRelease: true });
    cluster.run(5_000);
    set("B", { isRelease: true });
    release("B", web("sick", AUTOMATIC));
    t.is(launched(), "A", `after ${effects} effects`);
  }
});

test("a manual rollback and a cancellation return it too, but not a rollback to another failed release", (t) => {
  const { cluster, release, launched, rollBack, isKept } = start();
  const { deploymentId } = release("B", web("sick"), 1_000);
  cluster.command((state) => cancelDeployment(state, deploymentId, {}));
  t.is(launched(), "A");
  const failed = release("B", web("sick", { mem: 33 }));
  release("C", web("sick", { mem: 34 }));
  cluster.takeOver();
  rollBack(failed.version);
  t.true(isKept());
  rollBack();
  t.is(launched(), "A");
});

test("a value stays once its release has worked, and the previous one is deleted", (t) => {
  const { release, launched, rollBack, isKept, first } = start();
  release("B", web("v2"));
  t.false(isKept());
  rollBack(first.version);
  t.is(launched(), "B");
  release("C", web("sick", AUTOMATIC));
  t.is(launched(), "B");
});

test("a release has worked only when all of its services that use the secret have", (t) => {
  const { deploy, release, launched } = start();
  deploy(web("v1", { id: "api" }));
  release("B", { id: "/", apps: [web("v2", { id: "api" }), web("sick", AUTOMATIC)] });
  t.is(launched(), "A");
});

test("a value of an apply that never stored its definitions is undone with the next release", (t) => {
  const { set, release, launched } = start();
  set("B", { isRelease: true });
  release("B", web("sick", AUTOMATIC));
  t.is(launched(), "A");
});

test("no rollback undoes secret set", (t) => {
  for (const value of ["B", "C"]) {
    const { set, release, launched, rollBack } = start();
    release("B", web("sick"));
    set(value);
    rollBack();
    t.is(launched(), value);
  }
});

test("a route's passwords never return", (t) => {
  const fields = { routes: [{ host: "a.test", basicAuth: { secret: "key" } }] };
  const { release, launched, isKept } = start({ value: "leaver:a", fields });
  release("ann:b", web("sick", { ...fields, ...AUTOMATIC }));
  t.deepEqual([launched(), isKept()], ["ann:b", false]);
});

test("the previous passwords of a route are deleted with the apply, although it starts no rollout", (t) => {
  const fields = { secrets: {}, env: {}, routes: [{ host: "a.test", basicAuth: { secret: "key" } }] };
  const { release, isKept } = start({ value: "leaver:a", fields });
  release("ann:b", web("v1", fields));
  t.false(isKept());
});

test("the same file replaces an instance that has started with a returned value, once", (t) => {
  const { cluster, deploy, release, launched } = start();
  const file = (cmd) => ({ id: "/", apps: [web("v2"), web(cmd, { id: "api", ...AUTOMATIC })] });
  const actionOf = ({ changes }) => changes.find(({ id }) => id === "/web").action;
  deploy(web("v1", { id: "api" }));
  release("B", file("sick"));
  t.is(launched(), "A");
  cluster.takeOver();
  t.is(actionOf(release("B", file("v2"), 0)), "restart");
  t.is(actionOf(release("B", file("v2"))), "none");
  const { variables } = cluster.liveTasks("/web")[0].info.command.environment;
  t.is(Buffer.from(variables.find(({ name }) => name === "KEY").secret.value.data).toString(), "B");
});

test("an empty value replaces another only on request, and a new secret may be empty", (t) => {
  const { cluster, set, launched } = start();
  for (const value of ["", "\r\n"]) for (const isRelease of [false, true]) t.throws(() => set(value, { isRelease }), { message: /is empty/ });
  t.true(set("B", { dryRun: true }));
  t.is(launched(), "A");
  t.true(set("", { allowsEmpty: true }));
  t.false(set(""));
  t.true(cluster.command((state) => putSecret(state, "", "new", new Uint8Array())));
});

test("a secret cannot be removed while a version that may start, a route, a backup or a job uses it", (t) => {
  const { cluster, deploy } = start();
  const removal = (options?) => () => cluster.command((state) => removeSecret(state, "", "/key", options));
  const unused = { secrets: {}, env: {} };
  const backup = { repository: "s3:https://s3.example/bucket", secrets: { password: "key", accessKeyId: "key", secretAccessKey: "key" } };
  const container = { volumes: [{ containerPath: "data", mode: "RW", persistent: { size: 8 } }] };
  t.throws(removal(), { code: "conflict", message: "the secret key is used by /web" });
  deploy(web("sick", unused));
  t.throws(removal(), { message: /used by \/web$/ });
  deploy(web("v2", unused));
  deploy(web("v1", { ...unused, id: "admin", routes: [{ host: "a.test", basicAuth: { secret: "key" } }] }));
  deploy(web("v1", { ...unused, id: "db", container, durability: { backup } }));
  t.throws(removal({ jobs: ["report"] }), { message: /used by \/admin, \/db, the job report$/ });
  for (const id of ["/admin", "/db"]) cluster.command((state) => remove(state, id, { force: true }));
  removal()();
  t.deepEqual(cluster.machine.queries.secretNames(""), []);
});
