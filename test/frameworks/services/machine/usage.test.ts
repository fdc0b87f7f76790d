import test from "ava";
import { entryBytes } from "../../../../src/core/model/bounds/store-limits.ts";
import * as commands from "../../../../src/frameworks/services/machine/commands/commands.ts";
import { putSecret } from "../../../../src/frameworks/services/machine/secrets/secrets.ts";
import { SimulatedCluster } from "../driver.ts";

const ALICE = { owner: { principal: "alice" }, force: true };
const VOLUME = { container: { volumes: [{ containerPath: "data", persistent: { size: 1 } }] } };
const stored = ({ store }) => [...store].reduce((sum, [key, value]) => sum + entryBytes(key, value), 0);

test("every stored byte counts against its owner, also after a takeover", (t) => {
  const cluster = new SimulatedCluster();
  cluster.command((state) => putSecret(state, "alice", "key", new Uint8Array(9)));
  cluster.apply({ id: "shop", apps: ["kept", "serve", "crash"].map((id) => ({ id, cmd: id, env: { TEXT: "ü" }, ...VOLUME })) }, ALICE);
  cluster.run(10_000);
  cluster.command((state) => commands.remove(state, "/shop/kept", {}));
  for (let term = 0; term < 2; term++) {
    cluster.run(10_000);
    t.is(
      cluster.command(({ usage }) => usage.recordBytes("alice")),
      stored(cluster),
    );
    cluster.takeOver();
  }
});

test("an owner at its limit can scale down, which stores nothing more", (t) => {
  const cluster = new SimulatedCluster(1, { capacityPerOwner: { objects: 9, instances: 9, bytes: 15_000 } });
  const fields = { env: { TEXT: "x".repeat(10_000) } };
  cluster.apply({ ...fields, instances: 9 }, ALICE);
  t.throws(() => cluster.apply({ ...fields, instances: 8, backoffSeconds: 2 }, ALICE), { code: "exhausted" });
  for (let instances = 8; instances > 0; instances--) cluster.apply({ ...fields, instances }, ALICE);
  cluster.crashAfter(1);
  for (let attempt = 0; attempt < 2; attempt++) cluster.apply({ ...fields, instances: 0 }, ALICE);
  cluster.run(10_000);
  t.deepEqual([cluster.service().status, cluster.machine.queries.versions("/web").length], ["suspended", 1]);
});

test("the records of instances stop at their owner's limit, and other owners continue", (t) => {
  const cluster = new SimulatedCluster(3, { recordBytesPerOwner: 20_000 });
  cluster.apply({ instances: 100, ...VOLUME }, ALICE);
  cluster.run(10_000);
  t.true(stored(cluster) < 30_000);
  t.regex(cluster.service().waiting[0]!.message, /its share of the framework's store/);
  t.throws(() => cluster.apply({ id: "more" }, ALICE), { code: "exhausted", message: /at most 20000 bytes/ });
  cluster.apply({ id: "theirs" }, { owner: { principal: "bob" } });
  cluster.run(10_000);
  t.is(cluster.service("/theirs").status, "running");
});

test("two large owners leave part of the framework's capacity to a third", (t) => {
  const capacity = { objects: 100, instances: 100, bytes: 1e6, everyHost: 1 };
  const cluster = new SimulatedCluster(1, { capacity, capacityPerOwner: { ...capacity, instances: 50 } });
  const apply = (principal: string, instances: number) => cluster.apply({ id: principal, instances }, { owner: { principal }, force: true });
  apply("alice", 50);
  t.throws(() => apply("bob", 41), { code: "exhausted", message: /keeps the rest for smaller owners/ });
  apply("bob", 40);
  t.notThrows(() => apply("carol", 5));
  t.notThrows(() => apply("alice", 49));
});

test("an admin may use the last tenth, and an owner in it can still update", (t) => {
  const capacity = { objects: 100, instances: 100, bytes: 100_000, everyHost: 1 };
  const cluster = new SimulatedCluster(1, { capacity, capacityPerOwner: capacity });
  const options = { owner: { principal: "alice" }, force: true };
  const large = { id: "large", instances: 0, cmd: "x".repeat(46_000) };
  cluster.apply(large, options);
  t.throws(() => cluster.apply({ ...large, id: "other" }, options), { message: /keeps the rest for smaller owners/ });
  cluster.apply({ ...large, id: "other" }, { ...options, isAdmin: true });
  t.throws(() => cluster.apply({ id: "small", instances: 0 }, options), { message: /keeps the rest for smaller owners/ });
  cluster.apply({ id: "small", instances: 0 }, { ...options, isAdmin: true });
  t.notThrows(() => cluster.apply({ id: "small", instances: 0, cmd: "another command" }, options));
});

test("two large owners leave routes for a third, but can replace their own", (t) => {
  const cluster = new SimulatedCluster();
  const apply = (principal: string, index: number, paths: string[], isAdmin: boolean): void => {
    const routes = paths.map((path) => ({ host: `h${index}.${principal}.example`, path }));
    cluster.apply({ id: `${principal}${index}`, instances: 0, routes }, { owner: { principal }, isAdmin, force: true });
  };
  const paths = Array.from({ length: 25 }, (_, j) => `/p${j}`);
  const publish = (principal: string, count: number): void => {
    for (let i = 0; i < count / 25; i++) apply(principal, i, paths, true);
  };
  publish("alice", 2_500);
  publish("bob", 2_100);
  t.throws(() => apply("bob", 0, [...paths, "/new"], false), { code: "exhausted", message: /^\/bob0: .* the owner's share/ });
  t.notThrows(() => apply("bob", 0, [...paths.slice(1), "/new"], false));
  publish("carol", 25);
  t.notThrows(() => apply("carol", 0, [...paths, "/new"], false));
});
