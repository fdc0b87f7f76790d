/** Persistent volumes as the tasks of real agents see them. */
import { chmodSync, chownSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import test from "ava";
import { SandboxCollector } from "../../../src/agent/sandboxes/sandbox-collector.ts";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import {
  commandTask,
  type CommandTaskOptions,
  executorTask,
  type NewVolumeOptions,
  planOnVolume,
  type TaskInfo,
  taskGroup,
  taskStateName,
  TaskStatus_Reason,
  type VolumeUse,
} from "../../../src/sdk/index.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { ContainerInfo, type TaskStatus } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { buildImage, makeLayer, missingPrerequisite, TestRegistry } from "../../agent/images/image-world.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Runc } from "../../support/hosts/host-programs.ts";
import { hostEnvironment, ServiceUser } from "../../support/hosts/other-hosts.ts";
import { type Agent, ProcessCluster } from "../../support/clusters/process-cluster.ts";
import { unmountBelow } from "../../../src/cli/dev/unmount-below.ts";
import { VolumeFramework } from "../../support/volume-framework.ts";

const Host = { missing: Runc.missing ?? missingPrerequisite };
const Unprivileged = { missing: Host.missing ?? ServiceUser.missing };
const onHost = test.serial.skipIf(Host.missing);
const ROOT = `chmod 755 .; mkdir bin etc; cp $BUSYBOX bin/busybox
  for name in sh id cat touch sleep stat ls echo; do ln -s busybox bin/$name; done
  printf 'root:x:0:0::/root:/bin/sh\\napp:x:4242:4243::/home/app:/bin/sh\\n' > etc/passwd`;
const EXECUTOR = [process.execPath, "--disable-warning=ExperimentalWarning", join(import.meta.dirname, "../../support/shell-executor.ts")];

const resources = new AsyncDisposableStack();
let directory: string, image: string, cluster: ProcessCluster, framework: VolumeFramework, agent: Agent, httpPort: number;
let tasks = 0;

test.before(async () => {
  if (Host.missing) return;
  directory = mkdtempSync(join(tmpdir(), "mesarch-volumes-"));
  resources.defer(() => {
    unmountBelow(directory);
    rmSync(directory, { recursive: true, force: true });
  });
  chmodSync(directory, 0o755);
  mkdirSync(join(directory, "mount"));
  const registry = resources.use(await TestRegistry.start());
  image = await registry.push("app", buildImage([await makeLayer(ROOT)], { Env: ["PATH=/bin"], User: "app" }));
  const scalar = (name: string, value: number, source?: object): object => ({ name, type: "SCALAR", scalar: { value }, disk: source && { source } });
  const declared = [
    ...[scalar("cpus", 8), scalar("mem", 8_192), scalar("disk", 4_096)],
    scalar("disk", 512, { type: "PATH", path: { root: join(directory, "path") } }),
    scalar("disk", 256, { type: "MOUNT", mount: { root: join(directory, "mount") } }),
  ];
  cluster = resources.use(
    await ProcessCluster.start({
      masters: 1,
      agents: 0,
      etcd: { members: 1 },
      workDirectory: directory,
      resources: JSON.stringify(declared),
      agentFlags: ["--enforce-container-disk-quota", "--container-disk-watch-interval=1s"],
      env: hostEnvironment({ unprivileged: ServiceUser }),
    }),
  );
  const [port, http] = (await freePorts(2)) as [number, number];
  httpPort = http;
  agent = cluster.agent("root", port).start([`--http-port=${httpPort}`]);
  framework = resources.use(await VolumeFramework.start(cluster.addresses, { user: "daemon" }));
});

test.afterEach.always(async (t) => {
  if (!t.passed) console.error(await cluster.story());
});

test.after.always(() => resources.disposeAsync());

function task(command: string, options: CommandTaskOptions = {}, container?: Parameters<typeof ContainerInfo.fromPartial>[0]): TaskInfo {
  const info = commandTask({ id: `task-${(tasks += 1)}`, command, mem: 64, ...options });
  return container === undefined ? info : { ...info, container: ContainerInfo.fromPartial(container) };
}

const idOf = (info: TaskInfo): string => info.taskId!.value!;
const sandboxOf = (status: TaskStatus, on = agent): string =>
  join(on.workDirectory, "sandboxes", status.containerStatus?.containerId?.value ?? "none");
const dataOf = (id: string, ...below: string[]): string => join(agent.workDirectory, "volumes/roles/db", id, ...below);

/** Launches on a new volume if it has a size. */
async function launch(info: TaskInfo, volume: NewVolumeOptions | VolumeUse, on = agent): Promise<string> {
  const { session } = framework;
  await framework.withOffer(
    (offer) =>
      offer.hostname === on.name && ("size" in volume ? session.launchOnNewVolume(offer, info, volume) : session.launchOnVolume(offer, info, volume)),
  );
  return idOf(info);
}

async function outputOf(id: string, on = agent): Promise<string> {
  const status = await framework.until(id);
  const read = (name: string): string =>
    existsSync(join(sandboxOf(status, on), name)) ? readFileSync(join(sandboxOf(status, on), name), "utf8").trim() : "";
  const state = taskStateName(status.state);
  return state === "TASK_FINISHED" ? read("stdout") : `${state}: ${status.message} ${read("stderr")}`;
}

async function run(info: TaskInfo, volume: NewVolumeOptions | VolumeUse, on = agent): Promise<string> {
  return outputOf(await launch(info, volume, on), on);
}

async function stop(id: string): Promise<void> {
  await framework.session.kill(id, { graceMs: 0 });
  await framework.until(id);
}

const get = (path: string): Promise<Response> => fetch(`http://127.0.0.1:${httpPort}${path}`);

onHost("a volume on each kind of disk keeps its data for the next task, and is empty after it was destroyed and created again", async (t) => {
  for (const disk of ["root", "path", "mount"] as const) {
    const volume = { id: `on-${disk}`, size: 16, disk, path: "state/db" };
    t.is(await run(task("echo 1 > state/db/rows; stat -L -c '%U %a' state/db"), volume), "daemon 700");
    t.is(await run(task("cat other/rows; stat -c %U other/rows", { user: "nobody" }), { id: volume.id, path: "other" }), "1\nnobody");
    await framework.withOffer((offer) => planOnVolume(offer, {}, volume) !== undefined && framework.session.destroyVolume(offer, volume.id));
    t.is(await run(task("ls -A state/db/; echo empty; touch state/db/new"), volume), "empty");
  }
  t.deepEqual(readdirSync(join(directory, "mount")), ["new"]);
  t.deepEqual(readdirSync(join(directory, "path/volumes/roles/db/on-path")), ["new"]);
});

onHost("the task of another user cannot read a volume by its path on the host", async (t) => {
  await run(task("echo secret > data/file"), { id: "private", size: 1 });
  t.regex(await run(task(`cat ${dataOf("private", "file")}`, { user: "nobody" }), { id: "other", size: 1 }), /^TASK_FAILED.*Permission denied/);
});

onHost("a container without an image cannot reach the volumes of PATH and MOUNT disks by their paths on the host", async (t) => {
  const [onPath, onMount] = [join(directory, "path/volumes/roles/db/on-path/new"), join(directory, "mount/new")];
  t.true(existsSync(onPath) && existsSync(onMount));
  const probe = task(`ls data/; for file in ${onPath} ${onMount}; do touch $file 2> /dev/null || echo hidden; done`);
  t.is(await run(probe, { id: "on-mount", path: "data", readOnly: true }), "new\nhidden\nhidden");
  t.is(await run(task("ls data/"), { id: "on-path", path: "data", readOnly: true }), "new");
});

onHost("containers of both types get the volume in their sandbox, and at an absolute path through a sandbox path", async (t) => {
  const volumes = [{ hostPath: "data", containerPath: "/var/lib/db", mode: 1 }];
  const [mesos, docker] = [
    { type: 2, mesos: { image: { type: 2, docker: { name: image } } }, volumes },
    { type: 1, docker: { image }, volumes },
  ];
  t.is(await run(task("echo 1 > /var/lib/db/rows; cat data/rows", {}, mesos), { id: "image", size: 1 }), "1");
  t.is(await run(task("echo 2 >> $MESOS_SANDBOX/data/rows; cat /var/lib/db/rows", {}, docker), { id: "image" }), "1\n2");
  t.is(statSync(dataOf("image")).uid, 4242);
  t.regex(await run(task("echo 3 >> /var/lib/db/rows", {}, docker), { id: "image", readOnly: true }), /Read-only file system/);
  const missing = { ...docker, volumes: [{ hostPath: "data/new", containerPath: "/new", mode: 2 }] };
  t.regex(await run(task("true", {}, missing), { id: "image", readOnly: true }), /^TASK_ERROR.*no such file/);
  t.is(await run(task("cat data/rows"), { id: "image" }), "1\n2");
});

onHost("tasks of different users share a volume at the same time, one of them read-only", async (t) => {
  const writer = await launch(task("echo 1 > data/first; sleep 600"), { id: "shared", size: 4, shared: true });
  await eventually("the first file", () => existsSync(dataOf("shared", "first")));
  t.is(await run(task("cat data/first; echo 2 > data/second", { user: "nobody" }), { id: "shared" }), "1");
  t.regex(
    await run(task("cat data/second >&2; touch data/third", { user: "bin" }), { id: "shared", readOnly: true }),
    /2\ntouch.*Read-only file system/,
  );
  t.is(statSync(dataOf("shared", "first")).uid, 1);
  await stop(writer);
});

onHost("checks, task exec, the files API and the statistics see the volume of a running task", async (t) => {
  for (const container of [undefined, { image }]) {
    const id = `seen-${container === undefined ? "plain" : "contained"}`;
    const healthCheck = { command: "test -f data/rows", intervalMs: 100, delayMs: 0 };
    const taskId = await launch(task("echo 1 > data/rows; sleep 600", { container, disk: 8, healthCheck }), { id, size: 16 });
    const sandbox = sandboxOf(await framework.until(taskId, "TASK_RUNNING"));
    await framework.updates.until("health", (items) => items.some((status) => status.taskId?.value === taskId && status.healthy === true));
    t.is((await cluster.command("task", "exec", taskId, "--", "cat", "data/rows")).out, "1\n");

    t.like(await (await get(`/files/read?offset=0&path=${sandbox}/data/rows`)).json(), { data: "1\n" });
    const listing = (await (await get(`/files/browse?path=${sandbox}`)).json()) as { path: string; mode: string }[];
    t.is(listing.find(({ path }) => path.endsWith("/data"))?.mode, "drwx------");
    t.is((await get(`/files/read?offset=0&path=${sandbox}/data/../../../../journal`)).status, 400);

    const statistics = await eventually("a measurement", async () => {
      const all = (await (await get("/monitor/statistics")).json()) as {
        executor_id: string;
        statistics: { disk_statistics?: { used_bytes?: number }[] };
      }[];
      const found = all.find((each) => each.executor_id === taskId)?.statistics;
      return found?.disk_statistics?.[0]?.used_bytes !== undefined && found;
    });
    t.like(statistics, { disk_limit_bytes: 8 * 2 ** 20, disk_statistics: [{ persistence: { id }, limit_bytes: 16 * 2 ** 20 }] });
    t.like(JSON.parse((await cluster.command("task", "stats", taskId, "-o", "json")).out), { items: [{ volumeLimitBytes: 16 * 2 ** 20 }] });
    await stop(taskId);
    t.not((await get(`/files/read?offset=0&path=${sandbox}/data/rows`)).status, 200, "the volume may now belong to another task");
  }
});

onHost("a volume's size limits the volume and not the sandbox, and follows a grow and a shrink", async (t) => {
  const outcome = async (command: string, volume: NewVolumeOptions | VolumeUse): Promise<string> => {
    const { reason, message } = await framework.until(await launch(task(`${command}; sleep 600`, { disk: 8 }), volume));
    return reason === TaskStatus_Reason.REASON_CONTAINER_LIMITATION_DISK ? message! : `other: ${message}`;
  };
  const write = (file: string, mebibytes: number): string => `head -c ${mebibytes}M /dev/zero > ${file}`;
  t.regex(await outcome(write("data/big", 5), { id: "limited", size: 4 }), /of 4 MiB was exceeded/);
  await eventually("a grow", async () => (await cluster.command("volume", "grow", "limited", "--size=32")).code === 0);
  t.regex(await outcome(`${write("data/big", 20)}; ${write("own", 9)}`, { id: "limited" }), /of 8 MiB was exceeded/);
  await eventually("a shrink", async () => (await cluster.command("volume", "shrink", "limited", "--size=16")).code === 0);
  t.regex(await outcome("true", { id: "limited" }), /of 16 MiB was exceeded/);
  t.is(statSync(dataOf("limited", "big")).size, 20 * 2 ** 20);
});

onHost("a running custom executor gets the volume of each task before the task, and loses it when the task ends", async (t) => {
  for (const container of [undefined, { hostname: "contained" }]) {
    const executor = { id: `executor-${container === undefined ? "plain" : "contained"}`, command: EXECUTOR, mem: 256, user: "root", container };
    const member = (data: string): TaskInfo => executorTask({ id: `task-${(tasks += 1)}`, executor, data });
    const reply = async (id: string): Promise<string> => (await framework.until(id, "TASK_RUNNING")).message ?? "";
    const [first, second] = [`${executor.id}-1`, `${executor.id}-2`];
    const writer = await launch(member("echo 1 > one/rows; cat one/rows"), { id: first, size: 1, path: "one" });
    t.is(await reply(writer), "1");
    const other = await launch(member("echo 2 > two/rows; cat one/rows two/rows"), { id: second, size: 1, path: "two" });
    t.is(await reply(other), "1\n2");
    await stop(writer);
    t.regex(await reply(await launch(member("true"), { id: first, path: "two" })), /Failed to launch.*container path "two"/);
    const reader = await launch(member("cat two/rows again/rows; ls one; touch again/new"), { id: first, path: "again", readOnly: true });
    t.regex(
      await reply(reader),
      container === undefined ? /cannot be read-only, because its executor is not a container/ : /^2\n1\n.*one.*No such file.*\n.*Read-only/,
    );
    await framework.session.shutdownExecutor((await framework.until(other, "TASK_RUNNING")).agentId!.value!, executor.id);
    await framework.until(other);
    t.deepEqual([readdirSync(dataOf(first)), readdirSync(dataOf(second))], [["rows"], ["rows"]]);
  }
});

onHost("the tasks of a group have their own volumes, and reach that of their executor through a PARENT path", async (t) => {
  for (const id of ["pod", "member"]) await run(task(`echo ${id} > data/rows`), { id, size: 1 });
  const parent = { type: 2, volumes: [{ containerPath: "common", mode: 1, source: { type: 2, sandboxPath: { type: 2, path: "data" } } }] };
  const members = [task("cat common/rows own/rows", {}, parent), task("cat common/rows; touch common/new", { user: "nobody" }, parent)] as const;
  await framework.withOffer(async (offer) => {
    const [ofExecutor, ofTask] = [planOnVolume(offer, {}, { id: "pod" }), planOnVolume(offer, members[0], { id: "member", path: "own" })];
    if (ofExecutor === undefined || ofTask === undefined) return false;
    const { executor, ...group } = taskGroup({ tasks: [ofTask.task, members[1]] });
    await framework.session.launchGroup(offer, {
      ...group,
      executor: { ...executor, resources: [...executor!.resources, ...ofExecutor.task.resources!] },
    });
    return true;
  });
  t.deepEqual(await Promise.all(members.map((member) => outputOf(idOf(member)))), ["pod\nmember", "pod"]);
  t.true(existsSync(dataOf("pod", "new")));
});

onHost("a container path that would replace the task's output or a fetched file is an error, and the volume is untouched", async (t) => {
  await run(task("echo 1 > data/rows"), { id: "paths", size: 1 });
  t.regex(await run(task("true"), { id: "paths", path: "stdout" }), /^TASK_ERROR.*the task's output is written there/);
  t.regex(
    await run(task("true", { uris: [{ value: "/etc/passwd", outputFile: "data/rows" }] }), { id: "paths" }),
    /^TASK_ERROR.*container path "data"/,
  );
  t.is(readFileSync(dataOf("paths", "rows"), "utf8"), "1\n");
});

onHost("a running task keeps its volume through an agent restart, and the removal of sandboxes leaves the data", async (t) => {
  const id = await launch(task("echo 1 > data/rows; sleep 600", { container: { image } }), { id: "kept", size: 1 });
  const sandbox = sandboxOf(await framework.until(id, "TASK_RUNNING"));
  await agent.end("SIGKILL");
  agent.start([`--http-port=${httpPort}`]);
  await eventually("the volume's file", async () => (await get(`/files/read?offset=0&path=${sandbox}/data/rows`).catch(() => undefined))?.ok);
  await stop(id);
  const plain = sandboxOf(await framework.until(await launch(task("true"), { id: "kept" })));
  // The agent's own collector looks only once a minute.
  const isHeld = (runId: string): boolean => !sandbox.endsWith(runId) && !plain.endsWith(runId);
  const options = { directory: dirname(sandbox), isHeld, keepMs: 0, freeShare: 0, checkMs: 3_600_000, clock: systemClock };
  await using collector = new SandboxCollector({ ...options, onProblem: (_, error) => t.fail(String(error)) });
  await collector.collect();
  t.deepEqual([sandbox, plain].filter(existsSync), []);
  t.is(readFileSync(dataOf("kept", "rows"), "utf8"), "1\n");
});

test.serial.skipIf(Unprivileged.missing)(
  "an agent that is not root keeps volumes for its own user, and refuses to promise read-only access",
  async (t) => {
    const own = cluster.agent("unprivileged", (await freePorts(1))[0]!);
    mkdirSync(own.workDirectory);
    chownSync(own.workDirectory, ServiceUser.id, ServiceUser.id);
    const disk = join(directory, "own-mount");
    mkdirSync(join(disk, "lost+found"), { recursive: true, mode: 0o700 });
    chownSync(disk, ServiceUser.id, ServiceUser.id);
    own.start([`--resources=cpus:2;mem:1024;disk:64;disk[mount ${disk}]:32`]);
    const user = { user: ServiceUser.name };
    t.is(await run(task("mkdir data/closed; echo 1 > data/closed/rows; chmod 500 data/closed data/.", user), { id: "own", size: 1 }, own), "");
    t.is(await run(task("cat data/closed/rows", user), { id: "own" }, own), "1");
    t.regex(await run(task("true", user), { id: "own", readOnly: true }, own), /^TASK_ERROR.*which a read-only volume needs/);
    await eventually("a destroy", async () => (await cluster.command("volume", "destroy", "own", "--yes")).code === 0);
    t.deepEqual(
      ["roles/db", ".state"].flatMap((name) => readdirSync(join(own.workDirectory, "volumes", name))),
      [],
    );

    const mount = { id: "own-mount", size: 32, disk: "mount" } as const;
    t.is(await run(task("mkdir data/closed; echo 1 > data/closed/rows; chmod 0 data/closed; chmod 500 data/.", user), mount, own), "");
    await own.end("SIGKILL");
    own.start([`--resources=cpus:2;mem:1024;disk:64;disk[mount ${disk}]:32`]);
    t.is(await run(task("ls data/", user), { id: mount.id }, own), "closed");
    await eventually("a destroy", async () => (await cluster.command("volume", "destroy", mount.id, "--yes")).code === 0);
    t.is(await run(task("touch data/new; ls -A data/", user), mount, own), "new");
  },
);
