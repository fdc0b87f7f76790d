import test from "ava";
import { imageFactsOf } from "../../../../../src/agent/runs/image-facts.ts";
import { IMAGE_LABEL, labelOf, OPEN_PORTS_LABEL, REQUIRES_VOLUMES_LABEL } from "../../../../../src/core/model/labels.ts";
import { remove, restart, rollback, scale } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { putSecret } from "../../../../../src/frameworks/services/machine/secrets/secrets.ts";
import { drainImpact } from "../../../../../src/frameworks/services/machine/views/drain-impact.ts";
import { TaskState, TaskStatus_Reason } from "../../../../../src/sdk/index.ts";
import { Volume_Mode as VolumeMode } from "../../../../../src/wire/gen/mesos/v1/mesos.ts";
import { SimulatedCluster, type SimulatedTask } from "../../driver.ts";

const COMPOSE = { imageHealthCheck: true, imageVolumes: true };

/** A Compose service with the named volumes `NAME:PATH`. */
function withNamed(...mounts: string[]) {
  const pairs = mounts.map((mount) => mount.split(":"));
  const disks = Array.from(new Set(pairs.map(([name]) => name)), (name) => ({ containerPath: name, persistent: { size: 100 } }));
  const volumes = [...disks, ...pairs.map(([name, path]) => ({ containerPath: path, hostPath: `${name}/data` }))];
  return { ...COMPOSE, container: { docker: { image: "db" }, volumes } };
}

/** Its agents report the facts of `image`, unless that is undefined, as agents of 0.3.0 do. */
class ImageCluster extends SimulatedCluster {
  image?: object;

  constructor(image?: object) {
    super();
    this.image = image;
  }

  deploy(fields: object, options: object = {}) {
    const result = this.apply(
      { container: { docker: { image: "db" } }, networks: [{ mode: "container", name: "n" }], minReadySeconds: 0, ...fields },
      options,
    );
    this.run(15_000);
    return result;
  }

  override skip(ms: number): void {
    super.skip(ms);
    for (const task of this.live) {
      if (this.image === undefined || task.status.state !== TaskState.TASK_STAGING) continue;
      const facts = imageFactsOf(task.info, this.image);
      const isRefused = facts.volumes.length > 0 && labelOf(task.info, REQUIRES_VOLUMES_LABEL) !== undefined;
      const labels = { labels: [{ key: IMAGE_LABEL, value: JSON.stringify(facts) }] };
      this.report(task, { state: isRefused ? TaskState.TASK_ERROR : TaskState.TASK_RUNNING, labels });
    }
  }

  /** Where the only task's data at this path is stored, or undefined if it ends with the task. */
  storageOf(path: string): string | undefined {
    const [{ info, agent }] = this.liveTasks();
    const source = info.container.volumes.find(({ containerPath }) => containerPath === path)?.hostPath;
    const disk = info.resources.find(({ disk }) => disk?.volume?.containerPath === source?.split("/")[0] && disk?.persistence)?.disk;
    return disk && `${agent.id}:${disk.persistence.id}:${source}`;
  }

  listed(): string[] {
    return this.machine.queries.readyInstances("/web").map(({ taskId }) => taskId);
  }

  notice(code: string): string | undefined {
    return this.service().notices.find((notice) => notice.code === code)?.message;
  }

  listen(task: SimulatedTask, ports: string): void {
    this.report(task, { labels: { labels: [{ key: OPEN_PORTS_LABEL, value: ports }] } });
    this.run(5_000);
  }
}

test("a single instance keeps its image's volumes through updates, takeovers and rollbacks", (t) => {
  const cluster = new ImageCluster({ volumes: ["/data"] });
  cluster.deploy(COMPOSE);
  const storage = cluster.storageOf("/data");
  t.truthy(storage);
  t.like(cluster.service(), { status: "running", lastFailure: undefined });
  t.like(cluster.deploy(COMPOSE).changes, [{ action: "none" }]);
  cluster.takeOver();
  const launches = cluster.tasks.size;
  t.deepEqual(cluster.deploy({ ...COMPOSE, env: { A: "1" } }).warnings, []);
  t.is(cluster.tasks.size, launches + 1, "the update needs no refused launch");
  t.is(cluster.storageOf("/data"), storage);

  cluster.image = { volumes: ["/data", "/logs"] };
  cluster.deploy({ imageVolumes: { size: 2_000 } });
  const logs = cluster.storageOf("/logs");
  t.truthy(logs);
  t.like(cluster.service().app.container.volumes[0], { persistent: { size: 2_000 } });
  cluster.command((state) => rollback(state, "/web", undefined, {}));
  cluster.run(15_000);
  t.like(cluster.liveTasks(), [{ env: { A: "1" } }]);
  t.deepEqual([cluster.storageOf("/data"), cluster.storageOf("/logs")], [storage, logs]);
});

test("a takeover at any point of the first launch ends with the volume", (t) => {
  for (let effects = 0; effects < 25; effects++) {
    const cluster = new ImageCluster({ volumes: ["/data"] });
    cluster.apply({ container: { docker: { image: "db" } }, ...COMPOSE });
    cluster.crashAfter(effects);
    cluster.run(120_000);
    t.is(cluster.liveTasks().length, 1, `after ${effects}`);
    t.truthy(cluster.storageOf("/data"), `after ${effects}`);
  }
});

test("a service that has a persistent volume keeps the image's other volumes inside it", (t) => {
  const cluster = new ImageCluster({ volumes: ["/data", "/config"] });
  const volumes = [
    { containerPath: "own", persistent: { size: 100 } },
    { containerPath: "/data", hostPath: "own/data" },
  ];
  cluster.deploy({ ...COMPOSE, container: { docker: { image: "db" }, volumes } });
  t.is(cluster.storageOf("/config"), cluster.storageOf("/data").replace(/data$/, "image/%2Fconfig"));
});

test("applying what 0.3.0 deployed restarts nothing and warns, and the next restart keeps the data", (t) => {
  const cluster = new ImageCluster({ volumes: ["/data"] });
  cluster.deploy({});
  const tasks = cluster.liveTasks();
  t.like(cluster.deploy({ ...COMPOSE, imageHealthCheck: { retries: 9 } }).changes, [{ action: "update" }]);
  t.true(cluster.liveTasks()[0] === tasks[0]);
  t.regex(cluster.notice("image_volume"), /\/data is deleted.*Copy it out/);
  t.regex(cluster.command((state) => restart(state, "/web", { dryRun: true })).warnings.join(), /deletes the data in its image's volume \/data/);
  cluster.command((state) => restart(state, "/web", {}));
  cluster.run(15_000);
  const storage = cluster.storageOf("/data");
  t.truthy(storage);
  t.is(cluster.notice("image_volume"), undefined);
  cluster.command((state) => rollback(state, "/web", tasks[0].env["MARATHON_APP_VERSION"], {}));
  cluster.run(15_000);
  t.is(cluster.storageOf("/data"), storage, "a rollback to the version without the mount keeps it");
});

test("a service that cannot keep the data runs, with a warning unless the data is disposable", (t) => {
  const cases = [
    [{ ...COMPOSE, instances: 2 }],
    [{ ...COMPOSE, role: "*" }],
    [COMPOSE, { withoutImageVolumes: new Set(["/web"]) }],
    [COMPOSE, {}, `/data${"/a".repeat(90)}`],
    [{}],
  ];
  for (const [fields, options, path = "/data"] of cases) {
    const cluster = new ImageCluster({ volumes: [path] });
    cluster.deploy(fields, options);
    cluster.takeOver();
    cluster.run(0);
    t.is(cluster.service().status, "running");
    t.regex(cluster.notice("image_volume"), /\/data.* is deleted.*Mount a named/);
  }
  const cluster = new ImageCluster({ volumes: ["/data"] });
  cluster.deploy({ imageVolumes: false });
  t.deepEqual([cluster.storageOf("/data"), cluster.service().notices], [undefined, []]);
});

test("an update warns if an older agent has not reported the image", (t) => {
  const cluster = new ImageCluster();
  cluster.deploy(COMPOSE);
  t.regex(cluster.deploy({ ...COMPOSE, env: { A: "1" } }).warnings.join(), /may delete its data. Upgrade the agents/);
});

test("volumes that are named later are stored with the image's, and one at the same path gets its data", (t) => {
  const cluster = new ImageCluster({ volumes: ["/data"] });
  cluster.deploy(COMPOSE);
  const storage = cluster.storageOf("/data");
  const volumes = ["data", "logs"].flatMap((name) => [
    { containerPath: name, persistent: { size: 1_000 } },
    { containerPath: `/${name}`, hostPath: `${name}/data` },
  ]);
  const named = { ...COMPOSE, container: { docker: { image: "db" }, volumes } };
  cluster.deploy(named);
  t.is(cluster.storageOf("/data"), storage);
  t.is(cluster.storageOf("/logs"), storage.replace("image/%2Fdata", "named/logs/data"));
  t.like(cluster.service().app.container.volumes[1], { persistent: { size: 2_000 } });
  t.like(cluster.deploy(named).changes, [{ action: "none" }]);
});

test("a volume that was named later cannot be renamed, dropped, or moved from or to an image's path", (t) => {
  const cluster = new ImageCluster({ volumes: ["/data", "/cache"] });
  cluster.deploy(COMPOSE);
  cluster.deploy(withNamed("db:/data", "logs:/logs"));
  const [data, logs] = [cluster.storageOf("/data"), cluster.storageOf("/logs")];
  cluster.takeOver();
  cluster.command((state) => restart(state, "/web", {}));
  cluster.run(15_000);
  for (const mounts of ["db:/srv/db logs:/logs", "db2:/data logs:/logs", "db:/data logs2:/logs", "db:/data logs:/cache", "db:/data"])
    t.throws(() => cluster.deploy(withNamed(...mounts.split(" "))), { code: "invalid", message: /would leave that data behind/ }, mounts);
  cluster.deploy(withNamed("db:/data", "db:/backup", "logs:/var/log"));
  t.deepEqual([cluster.storageOf("/data"), cluster.storageOf("/backup"), cluster.storageOf("/var/log")], [data, data, logs]);
});

test("an image's path inside a named volume stays mounted, unless something else is mounted there", (t) => {
  const cluster = new ImageCluster({ volumes: ["/data"] });
  const disposable = { ...withNamed("own:/own"), imageVolumes: false };
  cluster.deploy(disposable);
  cluster.deploy({ ...withNamed("own:/own"), env: { A: "1" } });
  const [data, own] = [cluster.storageOf("/data"), cluster.storageOf("/own")];
  t.truthy(data);
  t.throws(() => cluster.deploy(disposable), { code: "invalid", message: /would unmount that data/ });
  cluster.command((state) => rollback(state, "/web", undefined, {}));
  cluster.run(15_000);
  t.deepEqual([cluster.liveTasks()[0].env["A"], cluster.storageOf("/data")], [undefined, data]);
  const docker = { image: "db", parameters: [{ key: "tmpfs", value: "/data" }] };
  cluster.deploy({ ...disposable, container: { ...disposable.container, docker } });
  t.deepEqual([cluster.storageOf("/data"), cluster.storageOf("/own")], [undefined, own]);
});

test("a service gets no volume if its current version does not ask for one, or may not", (t) => {
  for (const [fields, options] of [[{ ...COMPOSE, imageVolumes: false }], [COMPOSE, { withoutImageVolumes: new Set(["/web"]) }]]) {
    const cluster = new ImageCluster({ volumes: ["/data"] });
    cluster.deploy({ ...COMPOSE, instances: 0 });
    cluster.deploy({ ...fields, instances: 1 }, options);
    t.deepEqual([cluster.service().status, cluster.storageOf("/data")], ["running", undefined]);
  }
});

test("a service that has only a read-only volume gets no second one, and can be updated", (t) => {
  const cluster = new ImageCluster({ volumes: ["/data"] });
  const container = { docker: { image: "db" }, volumes: [{ containerPath: "own", mode: "RO", persistent: { size: 100 } }] };
  cluster.deploy({ container });
  for (const A of ["1", "2"]) cluster.deploy({ ...COMPOSE, container, env: { A } });
  t.like(cluster.liveTasks(), [{ env: { A: "2" } }]);
  t.is(cluster.service().app.container.volumes.length, 1);
  t.regex(cluster.notice("image_volume"), /\/data is deleted.*Mount a named/);
});

test("a change that would leave the kept data behind is refused, and works after the removal that the remedy names", (t) => {
  const container = { docker: { image: "db" }, volumes: [{ containerPath: "in-sandbox", persistent: { size: 100 } }] };
  for (const fields of [{ imageVolumes: false }, { role: "other" }, { everyHost: true }, { container }]) {
    for (const pauseMs of [0, 15_000]) {
      const cluster = new ImageCluster({ volumes: ["/data"] });
      cluster.deploy(COMPOSE);
      const changed = { ...COMPOSE, ...fields, env: { A: "1" } };
      const { remedy } = t.throws<any>(() => cluster.deploy(changed), { code: "invalid", message: /keeps its image's volume \/data/ });
      t.regex(remedy, /mesarch service remove \/web, and apply/);
      cluster.command((state) => remove(state, "/web", {}));
      cluster.run(pauseMs);
      cluster.deploy(changed, { force: pauseMs === 0 });
      t.deepEqual([cluster.service().status, cluster.liveTasks()[0]?.env["A"]], ["running", "1"], `${Object.keys(fields)} ${pauseMs}`);
    }
  }
});

test("the image's health check decides when an instance is ready, and when it is replaced", (t) => {
  const cluster = new ImageCluster({ healthCheck: { command: { value: "check" }, retries: 5 } });
  cluster.deploy({ imageHealthCheck: { retries: 2 } });
  const [task] = cluster.liveTasks();
  const report = (healthy: boolean) => {
    cluster.report(task, { healthy, reason: TaskStatus_Reason.REASON_TASK_HEALTH_CHECK_STATUS_UPDATED });
    cluster.run(5_000);
  };
  cluster.takeOver();
  cluster.run(5_000);
  t.is(cluster.service().counts.ready, 0);
  report(true);
  t.like(cluster.service().counts, { ready: 1, healthy: 1 });
  report(false);
  t.is(task.killedAt, undefined);
  report(false);
  t.not(task.killedAt, undefined);
});

test("an update waits until the new instance listens on the ports that no definition declares", (t) => {
  const cases = [
    { old: "8000,9100,40000", early: "9100", ready: "9100,8000" },
    { image: { ports: [50_051] }, old: "9100,50051", early: "9100", ready: "50051" },
    { fields: { routes: [{ host: "a.test", port: 81 }] }, old: "80", early: "80", ready: "81" },
  ];
  for (const { image = {}, fields = {}, old, early, ready } of cases) {
    const cluster = new ImageCluster(image);
    cluster.deploy({});
    const [first] = cluster.liveTasks();
    cluster.listen(first, old);
    cluster.deploy({ ...fields, env: { A: "1" } }, { isAdmin: true });
    const [, second] = cluster.liveTasks();
    cluster.listen(second, early);
    cluster.takeOver();
    cluster.run(30_000);
    t.is(first.killedAt, undefined);
    t.truthy(cluster.notice("not_listening"));
    t.deepEqual(cluster.listed(), [first.id]);
    cluster.listen(second, ready);
    t.deepEqual(cluster.listed(), [second.id]);
    cluster.run(5_000);
    t.not(first.killedAt, undefined);
  }
});

test("a new instance that has not been seen to listen is listed if no other is left", (t) => {
  const cluster = new ImageCluster({});
  cluster.deploy({});
  const [first] = cluster.liveTasks();
  cluster.listen(first, "80");
  cluster.deploy({ env: { A: "1" } });
  const [, second] = cluster.liveTasks();
  cluster.crash(first);
  cluster.run(0);
  t.deepEqual(cluster.listed(), [second.id]);
  t.like(cluster.events.findLast(({ change }) => change === "readiness").instance, { taskId: second.id, isReady: true });
});

test("the update of a worker waits for no port, although its image exposes one", (t) => {
  const cluster = new ImageCluster({ ports: [8_000] });
  cluster.deploy({});
  cluster.deploy({ env: { A: "1" } });
  t.like(cluster.liveTasks(), [{ env: { A: "1" } }]);
});

test("6.14: a service shows why the pull of an instance's image waits, until the instance runs", (t) => {
  const cluster = new ImageCluster();
  cluster.apply({ container: { docker: { image: "db" } } });
  cluster.run(0);
  const [task] = cluster.liveTasks();
  cluster.report(task, { state: TaskState.TASK_STARTING, message: "it waits" });
  cluster.run(0);
  t.is(cluster.notice("image_waiting"), "it waits");
  cluster.report(task, { state: TaskState.TASK_RUNNING });
  cluster.run(0);
  t.is(cluster.notice("image_waiting"), undefined);
});

test("the status says that edits were left out, which a rollback would otherwise hide", (t) => {
  const cluster = new ImageCluster();
  const parameters = [{ key: "annotation", value: "mesarch.nested_volumes=/app/cache" }];
  cluster.deploy({ ...COMPOSE, imageVolumes: false, container: { docker: { image: "db", parameters } } });
  const facts = { volumes: [], ports: [], leftOutEdits: [{ target: "/app", names: ["main.js"], count: 1 }] };
  const [task] = cluster.liveTasks();
  cluster.report(task, { state: TaskState.TASK_RUNNING, labels: { labels: [{ key: IMAGE_LABEL, value: JSON.stringify(facts) }] } });
  cluster.run(15_000);
  t.regex(cluster.notice("edits_left_out"), /the files in \/app are not those of this version/);
});

const FILE = { hasDataDefaults: true };
const V2 = { env: { V: "2" } };

test("a file without imageVolumes keeps its image's volumes, and is unchanged when it is applied again", (t) => {
  const cluster = new ImageCluster({ volumes: ["/data"] });
  cluster.deploy({}, FILE);
  const storage = cluster.storageOf("/data");
  t.truthy(storage);
  t.like(cluster.deploy({}, FILE).changes, [{ action: "none" }]);
  cluster.deploy(V2, FILE);
  t.deepEqual([cluster.storageOf("/data"), cluster.liveTasks()[0].env.V], [storage, "2"]);
});

test("an update of a service that runs without its image's volumes is refused until its file sets imageVolumes", (t) => {
  for (const imageVolumes of [true, false]) {
    const cluster = new ImageCluster({ volumes: ["/data"] });
    cluster.deploy({});
    t.like(cluster.deploy({}, FILE).changes, [{ action: "none" }]);
    t.throws(() => cluster.deploy(V2, FILE), { code: "invalid", message: /would delete the data in its image's volume \/data/ });
    t.is(cluster.tasks.size, 1);
    cluster.deploy({ ...V2, imageVolumes }, FILE);
    t.deepEqual([cluster.liveTasks()[0].env.V, cluster.storageOf("/data") !== undefined], ["2", imageVolumes]);
  }
});

test("where an image's volumes cannot be kept, an update needs imageVolumes: false or a mount, and other commands still work", (t) => {
  for (const fields of [{ instances: 2 }, { role: "*" }, { everyHost: true }]) {
    const cluster = new ImageCluster({ volumes: ["/data"] });
    cluster.deploy(fields, FILE);
    for (const choice of [{}, COMPOSE]) t.throws(() => cluster.deploy({ ...fields, ...V2, ...choice }, FILE), { code: "invalid" });
    const dryRun = (more: object): string => cluster.deploy({ ...fields, ...V2, ...more }, { ...FILE, dryRun: true }).changes[0].action;
    t.is(dryRun({ imageVolumes: false }), "restart");
    t.is(dryRun({ imageVolumes: true, container: { docker: { image: "db" }, volumes: [{ containerPath: "/data", hostPath: "/srv" }] } }), "restart");
    t.like(cluster.command((state) => restart(state, "/web", {})).changes, [{ action: "restart" }]);
  }
});

test("the first release step does not write to a VOLUME that would be deleted with it", (t) => {
  const cluster = new ImageCluster({ volumes: ["/data"] });
  cluster.deploy({ releaseStep: "migrate" }, FILE);
  t.like(cluster.service().releaseStep, { state: "running" });
  t.like(cluster.liveTasks()[0].info.container.volumes, [{ containerPath: "/data", mode: VolumeMode.RO }]);
  cluster.report(cluster.liveTasks()[0], { state: TaskState.TASK_FINISHED });
  cluster.run(15_000);
  t.truthy(cluster.storageOf("/data"));
});

test("a file without imageVolumes continues with its image's volumes after a removal", (t) => {
  const cluster = new ImageCluster({ volumes: ["/data"] });
  cluster.deploy({}, FILE);
  const storage = cluster.storageOf("/data");
  cluster.command((state) => remove(state, "/web", {}));
  cluster.run(15_000);
  cluster.deploy({}, { ...FILE, usesKeptVolumes: () => true });
  t.is(cluster.storageOf("/data"), storage);
});

test("a rollback that keeps the mounts of a failed release still returns the previous secret", (t) => {
  const cluster = new ImageCluster({});
  const fields = { secrets: { key: { source: "key" } }, env: { KEY: { secret: "key" } } };
  const store = (value: string) => cluster.command((state) => putSecret(state, "", "key", Buffer.from(value), { isRelease: true }));
  store("A");
  cluster.deploy(fields, FILE);
  store("B");
  cluster.image = { volumes: ["/data"] };
  cluster.deploy({ ...fields, cmd: "sick", healthChecks: [{ protocol: "COMMAND", command: { value: "check" }, maxConsecutiveFailures: 0 }] }, FILE);
  cluster.command((state) => rollback(state, "/web", undefined, { force: true }));
  cluster.run(15_000);
  t.truthy(cluster.storageOf("/data"));
  const { secret } = cluster.liveTasks()[0].info.command.environment.variables.find(({ name }) => name === "KEY");
  t.is(Buffer.from(secret.value.data).toString(), "A");
});

test("the imageVolumes that a Compose file gets by default is no consent to delete data", (t) => {
  const implied = { ...FILE, chosenImageVolumes: new Set() };
  const scaledDown = new ImageCluster({ volumes: ["/data"] });
  scaledDown.deploy({ ...COMPOSE, instances: 2 }, implied);
  scaledDown.command((state) => scale(state, "/web", 1, {}));
  scaledDown.run(15_000);
  const stored = new ImageCluster({ volumes: ["/data"] });
  stored.deploy({ imageHealthCheck: true });
  t.like(stored.deploy(COMPOSE, implied).changes, [{ action: "none" }]);
  for (const cluster of [scaledDown, stored]) {
    for (const more of [{}, { durability: { copies: 1 } }])
      t.throws(() => cluster.deploy({ ...COMPOSE, ...V2, ...more }, implied), { message: /would delete the data in its image's volume/ });
    cluster.deploy({ ...COMPOSE, ...V2 }, { ...FILE, chosenImageVolumes: new Set(["/web"]) });
    t.truthy(cluster.storageOf("/data"));
  }
});

test("a safe drain does not move a single instance away from the data in its image's volume", (t) => {
  const cases = [
    [{}, "safe", true],
    [{}, "safe_stop_immovable", false],
    [{ imageVolumes: false }, "safe", false],
    [{ instances: 2 }, "safe", false],
  ];
  for (const [fields, mode, stays] of cases) {
    const cluster = new ImageCluster({ volumes: ["/data"] });
    cluster.deploy(fields);
    const [task] = cluster.liveTasks();
    const impact = cluster.command((state) => drainImpact(state, "/web", new Set([task.agent.id])));
    t.is(/would delete the data in its image's volume \/data/.test(impact?.message ?? ""), Object.keys(fields).length === 0);
    cluster.drain(task.agent, mode);
    cluster.run(15_000);
    cluster.takeOver();
    cluster.run(300_000);
    t.deepEqual([cluster.live.has(task), cluster.liveTasks().length], [stays, fields.instances ?? 1]);
  }
});
