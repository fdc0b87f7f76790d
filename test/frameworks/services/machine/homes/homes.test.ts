import test from "ava";
import { kill, remove, restart, rollback, scale } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { MAX_REMEMBERED_HOMES, saveHome } from "../../../../../src/frameworks/services/machine/instances/home-records.ts";
import type { State } from "../../../../../src/frameworks/services/machine/state.ts";
import { serviceProblems } from "../../../../../src/frameworks/services/problems.ts";
import { TaskState } from "../../../../../src/sdk/index.ts";
import { DATABASE, HomeCluster, LOGGER, MINUTE, mounting } from "./home-cluster.ts";
import { AUTOMATIC, TightCluster } from "../room/tight-cluster.ts";

const V2 = { env: { V: "2" } };
const SMALL = Array(3).fill({ resources: "cpus:2;mem:1024;disk:1000;ports:[31000-31100]" });
const VOLUME = { containerPath: "other", mode: "RW", persistent: { size: 10 } };

function perform(cluster: HomeCluster, command: (state: State) => unknown): void {
  cluster.command(command);
  cluster.run(MINUTE);
}

function versions(cluster: HomeCluster): (string | undefined)[] {
  return cluster.liveTasks("/web").map(({ env }) => env["V"]);
}

function homeKeys({ store }: HomeCluster): string[] {
  return [...store.keys()].filter((key) => key.startsWith("home/"));
}

/** The host is silent, and has not been declared unreachable. */
function silence(cluster: HomeCluster): void {
  cluster.connection.inbox.push({ type: "hosts", hosts: [{ agentId: cluster.home.id, state: "silent", seconds: 0 }], isComplete: false });
}

const LOSSES: Readonly<Record<string, (cluster: HomeCluster) => void>> = {
  silent: silence,
  unreachable: (cluster) => cluster.setReachable(cluster.home, false),
  gone: (cluster) => cluster.markGone(cluster.home),
  drained: (cluster) => cluster.drain(cluster.home),
};

for (const [name, fields] of Object.entries({ database: DATABASE, "writer of logs": LOGGER })) {
  test(`I90: a ${name} stays on its host through updates, crashes, commands and takeovers`, (t) => {
    const cluster = HomeCluster.running(fields);
    const steps: Record<string, () => unknown> = {
      update: () => cluster.apply({ ...fields, ...V2 }),
      crash: () => cluster.crash(cluster.liveTasks()[0]!),
      rollback: () => cluster.command((state) => rollback(state, "/web", undefined, {})),
      restart: () => cluster.command((state) => restart(state, "/web", {})),
      kill: () => cluster.command((state) => kill(state, [cluster.liveTasks()[0]!.id], false)),
      suspension: () => {
        perform(cluster, (state) => scale(state, "/web", 0, {}));
        cluster.takeOver();
        cluster.command((state) => scale(state, "/web", 1, {}));
      },
      removal: () => {
        perform(cluster, (state) => remove(state, "/web", {}));
        cluster.takeOver();
        cluster.apply(fields);
      },
    };
    for (const [step, run] of Object.entries(steps)) {
      const launches = cluster.tasks.size;
      run();
      cluster.run(MINUTE);
      t.deepEqual([cluster.places(), cluster.tasks.size], [["home"], launches + 1], step);
    }
    t.is(cluster.mostWriters, fields === DATABASE ? 1 : 2);
  });
}

test("I90: a takeover after any write or call of an update neither moves a database, nor runs it twice", (t) => {
  for (let effects = 0; effects < 20; effects++) {
    const cluster = HomeCluster.running(DATABASE);
    cluster.apply({ ...DATABASE, ...V2 });
    cluster.crashAfter(effects);
    cluster.run(20_000);
    t.deepEqual([versions(cluster), cluster.hasStrayed(), cluster.mostWriters], [["2"], false, 1], `${effects}`);
  }
});

for (const [loss, cause] of Object.entries(LOSSES)) {
  test(`I90: a database waits for a host that is ${loss}, until it is released`, (t) => {
    for (const fields of [DATABASE, { ...LOGGER, hostPathPolicy: "wait" }, { ...mounting("/nfs/db:/data"), hostPathPolicy: "wait" }]) {
      const cluster = HomeCluster.running(fields);
      t.regex(cluster.notice("host_path"), /^stays on \S+, where it writes to \/.* it waits for that host/);
      cause(cluster);
      cluster.run(3 * MINUTE);
      t.false(cluster.hasStrayed());
      const [problem] = serviceProblems(cluster.service(), cluster.now);
      t.regex(`${problem?.title}: ${problem?.cause}. ${problem?.remedy}`, /is down: waiting for \/\w+\/\w+ on .*mesarch data release \/web 0/);
      cluster.release();
      t.deepEqual([cluster.places(), serviceProblems(cluster.service(), cluster.now)], [["away"], []]);
      t.regex(cluster.notice("host_path_left"), new RegExp(`stayed behind on ${cluster.home.hostname}`));
      cluster.release();
      t.is(cluster.tasks.size, 2, "a repeated request releases nothing");
    }
  });

  test(`I90: any other writer leaves a host that is ${loss}, and the paths that stay behind are reported`, (t) => {
    for (const fields of [LOGGER, { ...DATABASE, instances: 2 }, { ...DATABASE, hostPathPolicy: "replace" }]) {
      const cluster = HomeCluster.running(fields);
      t.regex(cluster.notice("host_path"), /it is replaced on another host/);
      cause(cluster);
      cluster.run(30_000);
      const { desired } = cluster.service();
      t.deepEqual(cluster.places(), Array(desired).fill("away"));
      const left = new RegExp(`/srv/\\w+ stayed behind on ${cluster.home.hostname}`);
      t.regex(cluster.notice("host_path_left"), left);
      t.true(cluster.machine.queries.events("/web").some(({ message }) => left.test(message)));
      const problems = serviceProblems(cluster.service(), cluster.now).filter((problem) => left.test(problem.cause));
      t.is(problems.length, "hostPathPolicy" in fields ? 0 : desired);
    }
  });
}

test("I90: a database that was changed or removed while its host was lost continues there, and never runs twice", (t) => {
  const commands: ((state: State) => unknown)[] = [() => {}, (state) => scale(state, "/web", 0, {}), (state) => remove(state, "/web", {})];
  for (const command of commands) {
    const cluster = HomeCluster.running(DATABASE);
    cluster.setReachable(cluster.home, false);
    perform(cluster, command);
    cluster.deploy({ ...DATABASE, ...V2, instances: 1 });
    cluster.setReachable(cluster.home, true);
    cluster.run(MINUTE);
    t.deepEqual([versions(cluster), cluster.hasStrayed(), cluster.mostWriters], [["2"], false, 1]);
  }
});

test("I90: a database keeps its task through the loss of contact, a safe drain, and an update that could not start", (t) => {
  const cluster = HomeCluster.running(DATABASE);
  cluster.setReachable(cluster.home, false);
  cluster.run(11 * MINUTE);
  cluster.setReachable(cluster.home, true);
  cluster.run(MINUTE);
  t.regex(cluster.machine.queries.drainImpact("/web", new Set([cluster.home.id]))?.message ?? "", /directory of that host.*data release/);
  cluster.drain(cluster.home, "safe");
  cluster.run(1_000);
  cluster.deploy({ ...DATABASE, ...V2 });
  t.deepEqual([cluster.places(), cluster.tasks.size], [["home"], 1]);
  t.regex(cluster.service().health.reason, /drained or deactivated/);
  cluster.undrain(cluster.home);
  cluster.run(MINUTE);
  t.deepEqual([cluster.places(), versions(cluster)], [["home"], ["2"]]);
});

test("a constraint that excludes the host moves a writer of logs, and a database only after its release", (t) => {
  for (const fields of [LOGGER, DATABASE]) {
    const cluster = HomeCluster.running(fields);
    cluster.deploy({ ...fields, constraints: [["hostname", "IS", cluster.agents[1]!.hostname]] });
    if (fields === DATABASE) {
      t.deepEqual(cluster.places(), ["home"]);
      t.regex(cluster.service().health.reason, /does not meet the service's constraints/);
      cluster.release();
    }
    t.like(cluster.service(), { status: "running", hostPaths: [{ agentId: "agent1", leftBehind: { host: cluster.home.hostname } }] });
  }
});

test("I90: sockets, devices, system files, read-only mounts and network shares keep no instance on its host", (t) => {
  for (const mount of ["/var/run/docker.sock:/data", "/dev/dri:/data", "/etc/localtime:/data", "/srv/db:/data:ro", "/nfs/db:/data"]) {
    const cluster = HomeCluster.running(mounting(mount));
    t.is(cluster.service().hostPaths, undefined, mount);
    cluster.setReachable(cluster.home, false);
    cluster.run(MINUTE);
    t.deepEqual([cluster.places(), cluster.notice("host_path_left")], [["away"], ""], mount);
  }
});

test("I90: several instances keep their own hosts, and are updated one at a time", (t) => {
  for (const constraint of [
    ["hostname", "UNIQUE"],
    ["hostname", "GROUP_BY"],
  ]) {
    const cluster = new HomeCluster(4);
    const fields = { ...DATABASE, instances: 3, constraints: [constraint] };
    cluster.deploy(fields);
    const hosts = (): string[] => cluster.instances().map(({ host }) => host);
    const before = hosts();
    let fewest = 3;
    cluster.onStep = () => void (fewest = Math.min(fewest, cluster.service().counts.ready));
    cluster.deploy({ ...fields, ...V2, instances: 4 });
    cluster.run(MINUTE);
    t.deepEqual([hosts().slice(0, 3), versions(cluster), fewest, cluster.mostWriters], [before, ["2", "2", "2", "2"], 3, 1]);
  }
});

test("I90: writers move neither for a better spread, nor to make room", (t) => {
  const cluster = HomeCluster.running({ ...LOGGER, instances: 2, cpus: 0.5 }, SMALL);
  const db = { id: "db", container: { type: "MESOS", volumes: [VOLUME] }, constraints: [["hostname", "IS", cluster.home.hostname]] };
  cluster.deploy(db);
  cluster.deploy({ ...db, cpus: 1.4 });
  cluster.run(5 * MINUTE);
  t.deepEqual([cluster.places(), cluster.hasStrayed()], [["home", "home"], false]);
  t.regex(cluster.notice("one_host"), /data release \/web 1/);
});

for (const [lack, needs] of Object.entries({
  "a fixed port": { requirePorts: true, portDefinitions: [{ port: 31005 }] },
  "most of the host": { cpus: 1.5 },
  "the whole host": { cpus: 2, mem: 1024 },
})) {
  test(`I90: an update that needs ${lack} stops the old instance first`, (t) => {
    const cluster = HomeCluster.running({ ...LOGGER, ...needs }, SMALL);
    cluster.deploy({ ...LOGGER, ...needs, ...V2 });
    t.deepEqual([cluster.service().status, versions(cluster), cluster.hasStrayed()], ["running", ["2"], false]);
    cluster.deploy({ ...LOGGER, ...needs, cmd: "crash" });
    t.deepEqual([cluster.places(), versions(cluster)], [["home"], ["2"]], "the version that worked returns");
  });
}

test("an update that would not fit in the old instance's place stops neither that instance nor its neighbour", (t) => {
  const cluster = HomeCluster.running(LOGGER, SMALL);
  cluster.deploy({ id: "other", cpus: 1, constraints: [["hostname", "IS", cluster.home.hostname]] });
  cluster.deploy({ ...LOGGER, cpus: 1.5 });
  t.deepEqual([cluster.places(), cluster.places("/other"), cluster.tasks.size], [["home"], ["home"], 2]);
  t.regex(cluster.service().health.reason, /^waiting for \/srv\/logs on \S+: not enough cpus/);
});

test("I90: a database keeps serving until its host has room for a larger version", (t) => {
  for (const fields of [DATABASE, { ...DATABASE, instances: 2, upgradeStrategy: { maxSurge: 0, maxUnavailable: 1 } }]) {
    const cluster = HomeCluster.running(fields, SMALL);
    const [before, places] = [cluster.liveTasks("/web").map(({ id }) => id), cluster.places()];
    cluster.deploy({ id: "other", cpus: 1.5, constraints: [["hostname", "IS", cluster.home.hostname]] });
    cluster.deploy({ ...fields, cpus: 20 });
    cluster.deploy(fields);
    t.is(cluster.service().status, "running");
    cluster.deploy({ ...fields, ...V2, cpus: 1 });
    cluster.takeOver();
    cluster.run(6 * MINUTE);
    t.deepEqual([cluster.liveTasks("/web").map(({ id }) => id), cluster.places()], [before, places]);
    t.regex(cluster.service().health.reason, /waiting for \/srv\/db on \S+: not enough cpus/);
    perform(cluster, (state) => remove(state, "/other", {}));
    t.deepEqual([versions(cluster), cluster.places(), cluster.mostWriters], [before.map(() => "2"), places, 1]);
  }
});

test("I90: a larger version of a database does not start beside the old one, even if both would fit", (t) => {
  const cluster = HomeCluster.running(DATABASE);
  cluster.apply({ ...DATABASE, ...V2, cpus: 0.3 });
  cluster.run(10_000);
  t.deepEqual([versions(cluster), cluster.places(), cluster.mostWriters], [["2"], ["home"], 1]);
});

test("the masters preempt batch tasks for a database that grows, and no more than it needs", (t) => {
  const cluster = HomeCluster.running({ ...DATABASE, cpus: 0.5 }, SMALL.slice(0, 1));
  cluster.apply({ id: "other", cpus: 0.4, instances: 3, priority: "batch" }, { owner: { principal: "bob" } });
  cluster.run(MINUTE);
  t.is(cluster.places("/other").length, 3);
  cluster.deploy({ ...DATABASE, ...V2, cpus: 1 });
  const launches = [...cluster.tasks.values()].filter(({ env }) => env["MARATHON_APP_ID"] === "/other").length;
  t.deepEqual([versions(cluster), cluster.places("/other").length, launches, cluster.mostWriters], [["2"], 2, 3, 1]);
});

test("the owner gets a notice if an update overrides upgradeStrategy, or runs two databases on one directory", (t) => {
  const replaced = { ...DATABASE, hostPathPolicy: "replace" };
  for (const [fields, ending, writers] of [
    [{ ...DATABASE, instances: 2 }, /stops the old instance first, whatever its upgradeStrategy$/, 1],
    [replaced, /two instances use those files at once.*maxSurge: 0, maxUnavailable: 1 }$/, 2],
    [{ ...replaced, upgradeStrategy: { maxSurge: 0, maxUnavailable: 1 } }, /stay behind$/, 1],
    [LOGGER, /hostPathPolicy: wait$/, 2],
  ] as const) {
    const cluster = HomeCluster.running(fields);
    t.regex(cluster.notice("host_path"), ending);
    cluster.deploy({ ...fields, ...V2 });
    t.is(cluster.mostWriters, writers);
  }
});

test("I90: an instance that can run elsewhere gives way to a database that has grown", (t) => {
  const cluster = HomeCluster.running(
    {
      apps: [
        { id: "web", cmd: "serve", cpus: 0.5, ...DATABASE },
        { id: "other", cmd: "serve", cpus: 1 },
      ],
    },
    SMALL,
  );
  cluster.deploy({ ...DATABASE, cpus: 1.5 });
  t.deepEqual([cluster.places(), cluster.places("/other"), cluster.service().status], [["home"], ["away"], "running"]);
});

test("I90: a waiting service does not take the room of a database that restarts", (t) => {
  for (const principal of ["", "bob"]) {
    const cluster = HomeCluster.running({ ...DATABASE, cpus: 1.5 }, SMALL);
    cluster.apply({ id: "other", cpus: 1.5, instances: 3 }, { owner: { principal } });
    cluster.deploy({ ...DATABASE, ...V2, cpus: 1.5 });
    cluster.crash(cluster.liveTasks("/web")[0]!);
    cluster.run(MINUTE);
    t.deepEqual([cluster.places(), versions(cluster), cluster.places("/other")], [["home"], ["2"], ["away", "away"]], principal);
  }
});

test("I90: release steps and new volumes are placed beside the host paths", (t) => {
  const cluster = HomeCluster.running(DATABASE);
  cluster.deploy({ ...DATABASE, releaseStep: { cmd: "exit 0" } });
  t.like(cluster.service().releaseStep, { state: "succeeded", host: cluster.home.hostname });
  perform(cluster, (state) => remove(state, "/web", {}));
  cluster.deploy(mounting("/srv/db:/data", [VOLUME]));
  t.deepEqual([cluster.places(), cluster.machine.queries.volumes("/web").length], [["home"], 1]);
  t.throws(() => cluster.release(), { code: "conflict" });

  perform(cluster, (state) => remove(state, "/web", {}));
  const guest = { id: "web", cmd: "serve", volumesFrom: "/holder", ...mounting("/srv/db:/data", [{ containerPath: "/x", sharedPath: "other/x" }]) };
  cluster.deploy({ apps: [{ id: "holder", cmd: "serve", container: { type: "MESOS", volumes: [VOLUME] } }, guest] });
  t.deepEqual([cluster.places(), cluster.places("/holder")], [["home"], ["home"]]);
});

test("I90: neither a drain nor an automatic recovery moves a database to its copy, which lacks the host paths", (t) => {
  const volumes = [
    { containerPath: "data", persistent: { size: 100 } },
    { containerPath: "/db", hostPath: "/srv/db", mode: "RW" },
  ];
  for (const [hostPathPolicy, drained, lost] of [
    ["wait", "0", ""],
    ["replace", "1", "1"],
  ]) {
    const [first, second] = [0, 1].map(() => TightCluster.start({ ...AUTOMATIC, container: { volumes }, hostPathPolicy })) as [
      TightCluster,
      TightCluster,
    ];
    first.drain(first.writerHost, "safe");
    second.loseWriter();
    for (const cluster of [first, second]) cluster.run(80_000);
    t.deepEqual([first.hostsOf("/web"), second.hostsOf("/web")], [drained, lost], hostPathPolicy);
  }
});

test("I90: a service from 0.6.0 stays on its host, whether it was running or suspended", (t) => {
  for (const instances of [1, 0]) {
    const cluster = HomeCluster.running(DATABASE, 3, false);
    perform(cluster, (state) => scale(state, "/web", instances, {}));
    for (const key of homeKeys(cluster)) cluster.store.delete(key);
    cluster.takeOver();
    cluster.run(MINUTE);
    t.is(cluster.tasks.size, 1);
    cluster.deploy({ ...DATABASE, ...V2, instances: 1 });
    t.deepEqual([cluster.places(), cluster.mostWriters, cluster.service().hostPaths?.[0]?.policy], [["home"], 1, "replace"]);
    cluster.reportsPaths = true;
    cluster.report(cluster.liveTasks()[0]!, { state: TaskState.TASK_RUNNING });
    cluster.run(1_000);
    t.is(cluster.service().hostPaths?.[0]?.policy, "wait");
  }
});

test("I90: after a restore of etcd that lacks the database, it is replaced on its host, and never runs twice", (t) => {
  const cluster = new HomeCluster();
  const restore = cluster.backUp();
  cluster.deploy({ ...DATABASE, constraints: [["hostname", "IS", cluster.home.hostname]] });
  restore();
  cluster.deploy({ ...DATABASE, ...V2 });
  cluster.run(2 * MINUTE);
  t.deepEqual([versions(cluster), cluster.hasStrayed(), cluster.mostWriters], [["2"], false, 1]);
});

test("the homes of removed services are bounded, and do not pass to another owner", (t) => {
  const cluster = HomeCluster.running(DATABASE);
  perform(cluster, (state) => {
    const service = state.services.get("/web")!;
    const logs = { ...service.homes.get(0)!, paths: [{ path: "/logs", isVolume: false }], since: state.now };
    for (let index = 1; index <= MAX_REMEMBERED_HOMES; index++) saveHome(state, service, { ...logs, index });
    return remove(state, "/web", {});
  });
  t.deepEqual([homeKeys(cluster).length, cluster.store.has("home//web@0")], [MAX_REMEMBERED_HOMES, true]);
  cluster.setReachable(cluster.home, false);
  cluster.apply(DATABASE, { owner: { principal: "bob" } });
  cluster.run(MINUTE);
  t.deepEqual(cluster.places(), ["away"]);
});
