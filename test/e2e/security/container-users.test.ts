/** Which user a task runs as, and what a group's executor passes to its tasks, on a real master and agent. */
import { execFileSync } from "node:child_process";
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { commandTask, isTerminal, taskGroup, taskStateName } from "../../../src/sdk/index.ts";
import { ContainerInfo } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { buildImage, missingPrerequisite, makeLayer, TestRegistry } from "../../agent/images/image-world.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Runc } from "../../support/hosts/host-programs.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";
import { unmountBelow } from "../../../src/cli/dev/unmount-below.ts";

const Host = { missing: Runc.missing ?? missingPrerequisite };
const onHost = test.serial.skipIf(Host.missing);
const ROOT = `chmod 755 .; mkdir bin etc; cp $BUSYBOX bin/busybox
  for name in sh id cat touch sleep stat ls df awk hostname readlink; do ln -s busybox bin/$name; done
  printf 'root:x:0:0::/root:/bin/sh\\napp:x:4242:4243::/home/app:/bin/sh\\nweb:x:4244:4244::/:/bin/sh\\n' > etc/passwd`;

let directory, cluster, scheduler, registry, layer;
let tasks = 0;

test.before(async () => {
  if (Host.missing) return;
  directory = mkdtempSync(join(tmpdir(), "mesarch-users-"));
  chmodSync(directory, 0o755);
  mkdirSync(join(directory, "files/app"), { recursive: true });
  writeFileSync(join(directory, "files/app/data"), "data\n", { mode: 0o600 });
  execFileSync("tar", ["-czf", "app.tar.gz", "app"], { cwd: join(directory, "files") });
  [registry, layer] = await Promise.all([TestRegistry.start(), makeLayer(ROOT)]);
  cluster = await ProcessCluster.start({ masters: 1, agents: 1, etcd: { members: 1 }, workDirectory: directory });
  scheduler = await cluster.scheduler({ user: "daemon" });
});

test.after.always(async () => {
  await cluster?.[Symbol.asyncDispose]();
  await registry?.[Symbol.asyncDispose]();
  if (directory === undefined) return;
  unmountBelow(directory);
  rmSync(directory, { recursive: true, force: true });
});

const imageOf = (user) => registry.push(`as-${user ?? "default"}`, buildImage([layer], { Env: ["PATH=/bin"], User: user }));
const docker = async (user) => ({ type: 1, docker: { image: await imageOf(user) } });
const mesos = async (user, more) => ({ type: 2, mesos: { image: { type: 2, docker: { name: await imageOf(user) } } }, ...more });
const [, , DAEMON_UID, , , DAEMON_HOME] = execFileSync("getent", ["passwd", "daemon"], { encoding: "utf8" }).split(":");

function task(command, container, options) {
  return {
    ...commandTask({ id: `task-${(tasks += 1)}`, command, mem: 64, ...options }),
    container: container && ContainerInfo.fromPartial(container),
  };
}

async function outputOf({ taskId: { value: id } }) {
  const status = await eventually(`the end of ${id}`, () => scheduler.told(id).find(({ state }) => isTerminal(state)));
  const sandbox = join(cluster.agents[0].workDirectory, "sandboxes", status.containerStatus?.containerId?.value ?? "none");
  const read = (name) => (existsSync(join(sandbox, name)) ? readFileSync(join(sandbox, name), "utf8").trim() : "");
  const state = taskStateName(status.state);
  return state === "TASK_FINISHED" ? read("stdout") : `${state}: ${status.message} ${read("stderr")}`;
}

async function run(...described) {
  const info = task(...described);
  await scheduler.launch([info]);
  return outputOf(info);
}

onHost("a MESOS task whose image lacks the framework's user runs with the host's ids, and has a writable home", async (t) => {
  t.is(await run("id -u; echo $USER $LOGNAME; touch $HOME/file", await mesos()), `${DAEMON_UID}\ndaemon daemon`);
  t.is(await run("id -u; echo $HOME", await mesos(), { user: "app" }), "4242\n/home/app");
  t.regex(await run("true", await mesos(), { user: "no-such-user" }), /^TASK_ERROR.*neither the image nor this host/);
});

onHost("a DOCKER task keeps its image's user, and command.user only replaces root", async (t) => {
  for (const user of ["root", "daemon", "web"]) t.is(await run("id -u", await docker("app"), { user }), "4242", user);
  t.is(await run("id -u", await docker()), "0");
  t.is(await run("id -u", await docker(), { user: "daemon" }), "0");
  t.is(await run("id -u", await docker(), { user: "web" }), "4244");
});

onHost("the sandbox and the fetched files belong to the user that runs", async (t) => {
  const uris = [join(directory, "files/app.tar.gz")];
  const line = "cd $MESOS_SANDBOX; cat app/data; touch app/new; stat -c %u:%g . app app/data";
  const expected = "data\n4242:4243\n4242:4243\n4242:4243";
  t.is(await run(line, await docker("app"), { uris }), expected);
  t.is(await run(line, await mesos(), { uris, user: "app" }), expected, "a user that only the image has");
});

onHost("a task on the host's root has HOME, USER and LOGNAME, unless it sets them", async (t) => {
  const line = "echo $HOME $USER $LOGNAME";
  for (const container of [undefined, { type: 2, hostname: "h" }]) {
    t.is(await run(line, container), `${DAEMON_HOME} daemon daemon`);
    t.is(await run(line, container, { env: { HOME: "/own" } }), "/own daemon daemon");
  }
});

onHost("the tasks of a group share the memory, host name, limits and volumes that their executor requests", async (t) => {
  const shared = await mesos(undefined, { linuxInfo: { ipcMode: 2 } });
  const first = task("readlink /proc/self/ns/ipc > /dev/shm/ns; touch /dev/shm/ready", shared);
  const line = `until [ -e /dev/shm/ready ]; do sleep 0.1; done; [ $(cat /dev/shm/ns) = $(readlink /proc/self/ns/ipc) ] && echo same
    df -m /dev/shm | awk 'END { print $2 }'; hostname; ulimit -n; ls files`;
  const others = [task(line, shared), task(line)];
  const container = ContainerInfo.fromPartial({
    type: 2,
    hostname: "pod",
    linuxInfo: { ipcMode: 1, shmSize: 16 },
    rlimitInfo: { rlimits: [{ type: 10, soft: 99n, hard: 99n }] },
    volumes: [{ hostPath: join(directory, "files/app"), containerPath: "files", mode: 2 }],
  });
  const group = taskGroup({ tasks: [first, ...others] });
  await scheduler.launchGroup({ ...group, executor: { ...group.executor, container } });
  const expected = "same\n16\npod\n99\ndata";
  t.deepEqual(await Promise.all([first, ...others].map(outputOf)), ["", expected, expected]);
  t.false(existsSync("/dev/shm/ready"));
  await eventually("the release", () => readdirSync(join(cluster.agents[0].workDirectory, "ipc")).length === 0);
});
