import test from "ava";
import { withImageVolumes } from "../../../../../src/frameworks/services/definitions/image-volumes.ts";
import { remove } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { purge, wipe } from "../../../../../src/frameworks/services/machine/commands/volume-commands.ts";
import { apply } from "../../../../../src/frameworks/services/machine/commands/apply.ts";
import { TaskState } from "../../../../../src/sdk/index.ts";
import { startApi } from "../../api/in-process.ts";
import { start } from "../../api/with-master.ts";
import { definitions } from "../../definitions.ts";
import { completed, SimulatedCluster } from "../../driver.ts";

const MINUTE = 60_000;
const DAY = 86_400_000;
const AGAIN = { force: true, usesKeptVolumes: () => true };
const sized = (size = 100, containerPath = "data") => ({ container: { volumes: [{ containerPath, persistent: { size } }] } });
const idsOf = (resources): string[] => resources.volumes().map(({ traits }) => traits.volume.id);
const existing = (cluster): string[] => cluster.agents.flatMap(({ total }) => idsOf(total)).sort();
const mounted = (cluster): string[] =>
  cluster
    .liveTasks("/web")
    .flatMap(({ resources }) => idsOf(resources))
    .sort();

function removed(fields = {}, settings = {}, pauseMs = MINUTE, principal = "") {
  const cluster = new SimulatedCluster(3, settings);
  cluster.apply({ ...sized(), ...fields }, { owner: { principal } });
  cluster.run(MINUTE);
  const volumes = mounted(cluster);
  cluster.machine.command(cluster.now, (state) => completed(remove(state, "/web", {})));
  if (pauseMs > 0) cluster.run(pauseMs);
  return { cluster, volumes };
}

for (const pauseMs of [0, MINUTE]) {
  test(`21.16 a service that is applied ${pauseMs} ms after its removal continues with its volumes, in its new definition`, (t) => {
    const { cluster, volumes } = removed({}, {}, pauseMs);
    const [{ version }] = cluster.machine.queries.removals();
    t.like(cluster.apply({ ...sized(200), cmd: "serve 2", mem: 64 }, AGAIN), { changes: [{ keptSince: version }], warnings: [] });
    cluster.run(2 * MINUTE);
    t.deepEqual([mounted(cluster), existing(cluster), cluster.machine.queries.removals()], [volumes, volumes, []]);
    t.like(cluster.machine.queries.volumes("/web"), [{ size: 200 }]);
    t.is(cluster.liveTasks("/web")[0].info.command.value, "serve 2");
  });
}

test("21.16 a service continues with all its volumes, wherever the framework crashes", (t) => {
  for (let effects = 0; effects < 12; effects++) {
    const { cluster, volumes } = removed({ instances: 3 });
    cluster.crashAfter(effects);
    while (cluster.service() === undefined) cluster.apply({ ...sized(), instances: 3 }, AGAIN);
    cluster.run(2 * MINUTE);
    t.deepEqual([mounted(cluster), existing(cluster)], [volumes, volumes], `after ${effects} writes and calls`);
  }
});

test("21.16 the new definition decides the number of instances, and the other volumes stay", (t) => {
  for (const instances of [1, 3]) {
    const { cluster, volumes } = removed({ instances: 2 });
    cluster.apply({ ...sized(), instances }, AGAIN);
    cluster.run(2 * MINUTE);
    t.is(mounted(cluster).length, instances);
    t.is(mounted(cluster).filter((id) => volumes.includes(id)).length, Math.min(instances, 2));
    t.true(volumes.every((id) => existing(cluster).includes(id)));
  }
});

test("21.16 a definition that does not fit the kept volumes is refused, until they are purged", (t) => {
  const { cluster, volumes } = removed();
  for (const fields of [{}, sized(50), sized(100, "other"), { ...sized(), role: "other" }]) {
    const { code, remedy } = t.throws(() => cluster.apply(fields, AGAIN), { message: /do not fit/ });
    t.is(code, "conflict");
    t.regex(remedy, /--start-empty.*mesarch data purge \/web \d{4}/);
  }
  t.deepEqual([cluster.service(), existing(cluster)], [undefined, volumes]);
  cluster.command((state) => purge(state, "/web", cluster.machine.queries.removals()[0].version));
  t.is(cluster.apply(sized(50), AGAIN).changes[0].keptSince, undefined);
});

test("21.16 the latest removal counts, and no volume that a wipe has left", (t) => {
  const { cluster } = removed();
  cluster.apply(sized());
  cluster.run(MINUTE);
  cluster.command((state) => wipe(state, "/web", mounted(cluster)[0], { keeps: true }));
  cluster.run(MINUTE);
  const latest = mounted(cluster);
  cluster.command((state) => remove(state, "/web", {}));
  cluster.run(MINUTE);
  cluster.apply(sized(), AGAIN);
  cluster.run(MINUTE);
  t.deepEqual([mounted(cluster), existing(cluster).length], [latest, 3]);
});

test("21.16 another owner gets new volumes and learns nothing, and an admin must choose", (t) => {
  t.throws(() => removed().cluster.apply(sized(), { ...AGAIN, owner: { principal: "bob" } }), { message: /belong to no principal/ });
  const { cluster, volumes } = removed({}, {}, MINUTE, "alice");
  const { remedy } = t.throws(() => cluster.apply(sized(), { ...AGAIN, owner: { principal: "root" }, isAdmin: true }), { message: /belong to/ });
  t.regex(remedy, /mesarch service restore \/web/);
  t.deepEqual(cluster.apply(sized(), { ...AGAIN, owner: { principal: "bob" } }).warnings, []);
  cluster.run(MINUTE);
  t.is(mounted(cluster).length, 1);
  t.notDeepEqual(mounted(cluster), volumes);
});

test("21.16 the volume that was added for an image returns to a file that does not list it", (t) => {
  const cluster = new SimulatedCluster(1);
  const given = definitions({ id: "web", cpus: 0.1, mem: 32, imageVolumes: {}, container: { docker: { image: "db" } } });
  const owner = { principal: "" };
  cluster.command((state) => apply(state, { ...given, apps: [withImageVolumes(given.apps[0], ["/var/db"])] }, { owner }));
  cluster.run(MINUTE);
  const volumes = mounted(cluster);
  cluster.command((state) => remove(state, "/web", {}));
  cluster.run(MINUTE);
  cluster.command((state) => apply(state, given, { ...AGAIN, owner }));
  cluster.run(MINUTE);
  t.deepEqual([volumes.length, mounted(cluster)], [1, volumes]);
});

test("21.16 kept volumes do not expire by default", (t) => {
  const { cluster, volumes } = removed();
  cluster.skip(400 * DAY);
  cluster.takeOver();
  cluster.run(5 * MINUTE);
  t.deepEqual([existing(cluster), cluster.machine.queries.removals()[0].keptUntil], [volumes, undefined]);
});

test("21.16 a deadline that release 0.9.0 stored is deleted, even if it has passed", (t) => {
  const { cluster, volumes } = removed();
  const key = [...cluster.store.keys()].find((each) => each.startsWith("removed/"));
  const stored = () => JSON.parse(Buffer.from(cluster.store.get(key)).toString());
  cluster.store.set(key, Buffer.from(JSON.stringify({ ...stored(), keptUntil: cluster.now - 1 })));
  cluster.takeOver();
  cluster.run(5 * MINUTE);
  t.deepEqual([existing(cluster), stored().keptUntil], [volumes, undefined]);
});

test("21.12 a new volume stays if the masters no longer know whether its first task has run", (t) => {
  const cluster = new SimulatedCluster(1);
  cluster.onStep = () => {
    const { inbox } = cluster.connection;
    for (const event of inbox) if (event.type === "update") event.status = { taskId: event.status.taskId, state: TaskState.TASK_UNKNOWN };
  };
  cluster.apply(sized());
  while (existing(cluster).length === 0) cluster.run(10);
  const volumes = existing(cluster);
  cluster.run(5_000);
  t.deepEqual(
    cluster.machine.queries.volumes("/web").map(({ persistenceId }) => persistenceId),
    volumes,
  );
});

test("the limit of an owner's records names its kept volumes, and those of no other owner", (t) => {
  const cluster = new SimulatedCluster(3, { recordBytesPerOwner: 12_000 });
  const define = (id: string, principal: string) => cluster.apply({ ...sized(), id }, { owner: { principal } });
  const { remedy } = t.throws(() => {
    for (let number = 0; number < 20; number++) {
      for (const principal of ["alice", "bob"]) {
        define(`${principal}-${number}`, principal);
        cluster.run(5_000);
        cluster.command((state) => remove(state, `/${principal}-${number}`, { force: true }));
        cluster.run(10_000);
      }
    }
  });
  t.regex(remedy, /kept volumes of \/alice-0, .*mesarch data purge/);
  t.notRegex(remedy, /bob/);
});

test("prune leaves the spared services alone", async (t) => {
  const { succeed } = await startApi(t);
  const apps = ["web", "db", "old"].map((id) => ({ id, cmd: "serve" }));
  await succeed("PUT /mesarch/v1/services", { id: "shop", apps });
  const { changes } = await succeed("PUT /mesarch/v1/services?prune=true&force=true&spare=/shop/db", { id: "shop", apps: apps.slice(0, 1) });
  t.deepEqual(changes.map(({ id, action }) => `${id} ${action}`).sort(), ["/shop/old stop", "/shop/web none"]);
});

test("the API returns kept volumes and their definitions only to their owner, and Marathon's API starts empty", async (t) => {
  const { cluster, call } = start();
  const db = { id: "/shop/db", cmd: "serve", cpus: 0.1, mem: 32, ...sized() };
  await call("PUT /mesarch/v1/services", db, "alice");
  cluster.run(MINUTE);
  cluster.command((state) => remove(state, "/shop/db", {}));
  cluster.run(MINUTE);
  t.like(await call("GET /mesarch/v1/kept-definitions/shop", undefined, "alice"), [{ id: "/shop/db" }]);
  for (const principal of ["bob", "admin"]) t.deepEqual(await call("GET /mesarch/v1/kept-definitions/shop", undefined, principal), []);
  const dryRun = (query: string) => call(`PUT /mesarch/v1/services?dryRun=true${query}`, db, "alice");
  t.like(await dryRun(""), { changes: [{ keptSince: cluster.machine.queries.removals()[0].version }], keepsVolumes: true });
  t.like(await dryRun("&startEmpty=true"), { changes: [{ keptSince: undefined }] });
  await call("POST /v2/apps", db, "alice");
  t.deepEqual([cluster.service("/shop/db").id, cluster.machine.queries.removals().length], ["/shop/db", 1]);
});

test("a deploy token may ask for the kept definitions of its project", async (t) => {
  const { cluster, call } = start();
  cluster.apply({ id: "/shop/web", instances: 0 }, { owner: { principal: "admin" } });
  t.deepEqual(await call("GET /mesarch/v1/kept-definitions/shop", undefined, "ci"), []);
});
