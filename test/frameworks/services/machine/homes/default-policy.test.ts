import test from "ava";
import { restart, rollback, scale } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { serviceProblems } from "../../../../../src/frameworks/services/problems.ts";
import { HomeCluster, MINUTE, mounting } from "./home-cluster.ts";

const FILE = { force: true, hasDataDefaults: true };
const UPLOADS = mounting("/srv/uploads:/uploads");
const V2 = { env: { V: "2" } };

function applyFile(cluster: HomeCluster, fields: object): string {
  const { changes } = cluster.apply(fields, FILE);
  cluster.run(MINUTE);
  return changes[0]!.action;
}

function applied(fields: object): HomeCluster {
  const cluster = HomeCluster.running(fields);
  applyFile(cluster, fields);
  return cluster;
}

function loseHome(cluster: HomeCluster): void {
  cluster.setReachable(cluster.home, false);
  cluster.run(3 * MINUTE);
}

test("I90: without a policy in its file, every instance with a writable local path stops first, and waits for its host", (t) => {
  const plain = { container: { type: "MESOS", volumes: [{ containerPath: "data", hostPath: "/srv/data", mode: "RW" }] } };
  for (const fields of [UPLOADS, plain, { ...UPLOADS, instances: 2 }, mounting("/srv/x:/var/logs")]) {
    const cluster = applied(fields);
    cluster.takeOver();
    applyFile(cluster, { ...fields, ...V2 });
    t.is(cluster.mostWriters, 1);
    loseHome(cluster);
    t.false(cluster.hasStrayed());
    const [problem] = serviceProblems(cluster.service(), cluster.now);
    t.regex(problem!.cause, /waiting for \/srv\/\w+ on /);
    t.regex(problem!.commands.join(), /^mesarch data release \/web \d$/);
    cluster.release();
    t.deepEqual(cluster.places(), ["away"]);
  }
});

test("I90: logs, caches, network shares and sockets keep no instance waiting, and neither does the policy replace", (t) => {
  const mounts = ["/srv/logs:/var/log", "/srv/cache:/var/cache/nginx/", "/nfs/files:/data", "/var/run/docker.sock:/data"];
  const logsAndShare = mounting("/srv/logs:/var/log", [{ containerPath: "/files", hostPath: "/nfs/files", mode: "RW" }]);
  for (const fields of [...mounts.map((mount) => mounting(mount)), logsAndShare, { ...UPLOADS, hostPathPolicy: "replace" }]) {
    const cluster = applied(fields);
    loseHome(cluster);
    t.deepEqual([cluster.places(), serviceProblems(cluster.service(), cluster.now)], [["away"], []], JSON.stringify(fields));
  }
});

test("I90: a path that is mounted at /var/log and elsewhere is data", (t) => {
  const cluster = applied(mounting("/srv/app:/var/log", [{ containerPath: "/app", hostPath: "/srv/app", mode: "RW" }]));
  loseHome(cluster);
  t.false(cluster.hasStrayed());
});

test("a stored version keeps its behaviour until its next apply, which restarts nothing and outlasts a rollback", (t) => {
  const cluster = HomeCluster.running(UPLOADS);
  const policy = (): string | undefined => cluster.service().hostPaths?.[0]?.policy;
  cluster.takeOver();
  cluster.command((state) => scale(state, "/web", 1, {}));
  cluster.command((state) => restart(state, "/web", {}));
  cluster.run(MINUTE);
  t.deepEqual([policy(), cluster.mostWriters], ["replace", 2]);
  const launches = cluster.tasks.size;
  t.deepEqual([applyFile(cluster, UPLOADS), applyFile(cluster, UPLOADS), policy(), cluster.tasks.size], ["update", "none", "wait", launches]);
  cluster.command((state) => rollback(state, "/web", undefined, {}));
  t.is(policy(), "wait");
});

test("a rollback from the policy wait to a version without a policy keeps the instance waiting", (t) => {
  const cluster = HomeCluster.running(UPLOADS);
  applyFile(cluster, { ...UPLOADS, ...V2, hostPathPolicy: "wait" });
  cluster.command((state) => rollback(state, "/web", undefined, {}));
  cluster.run(MINUTE);
  loseHome(cluster);
  t.false(cluster.hasStrayed());
});

test("a stored definition lacks the policy auto, which release 0.9.0 would treat as replace", (t) => {
  const cluster = applied(UPLOADS);
  const versions = [...cluster.store].filter(([key]) => key.startsWith("version/"));
  t.deepEqual(
    versions.map(([, value]) => JSON.parse(Buffer.from(value.value ?? value).toString()).app.hostPathPolicy),
    [undefined, undefined],
  );
});
