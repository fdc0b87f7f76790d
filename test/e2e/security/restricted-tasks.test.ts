/** Tasks of a framework that may not run as root, on a real master and agent (6.10). Each test inspects the process that was started. */
import { execFileSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  existsSync,
  lchownSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { commandTask, isTerminal, taskStateName } from "../../../src/sdk/index.ts";
import { CapabilityInfo_Capability as Capability, ContainerInfo } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { buildImage, missingPrerequisite, makeLayer, TestRegistry } from "../../agent/images/image-world.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Runc } from "../../support/hosts/host-programs.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";

const Host = { missing: Runc.missing ?? missingPrerequisite };
const onHost = test.serial.skipIf(Host.missing);
const NOBODY = Number(execFileSync("id", ["-u", "nobody"]));
const [RW, RO] = [1, 2];

/** The image maps `nobody` to uid 0, has a group whose name is the gid of `nobody`, and contains a device node. */
const HOSTILE_ROOT = `chmod 755 .; mkdir bin etc tmp proc; chmod 1777 tmp; cp $BUSYBOX bin/busybox
  for name in sh id cat grep touch sleep pwd; do ln -s busybox bin/$name; done
  printf 'root:x:0:0::/:/bin/sh\\nnobody:x:0:0::/:/bin/sh\\napp:x:4242:4242::/:/bin/sh\\n' > etc/passwd
  echo "$(id -g nobody):x:0:" > etc/group; mknod -m 666 zero c 1 5`;

let directory, cluster, scheduler, registry, layer, image, agentPort;
let tasks = 0;
const path = (...names) => join(directory, ...names);
const grant = (entry) => writeFileSync(path("privileges.json"), JSON.stringify({ grants: [{ principals: ["ads"], ...entry }] }));

test.before(async () => {
  if (Host.missing) return;
  directory = mkdtempSync(join(tmpdir(), "mesarch-restricted-"));
  chmodSync(directory, 0o755);
  for (const name of ["shared", "public", "shared/closed", "shared/closed/open"]) mkdirSync(path(name), name.endsWith("closed") ? 0o700 : 0o755);
  chownSync(path("shared"), NOBODY, NOBODY);
  writeFileSync(path("marker"), "of the host", { mode: 0o644 });
  writeFileSync(path("public/file"), "public");
  writeFileSync(path("passwords.json"), JSON.stringify({ credentials: [{ principal: "ads", secret: "password", users: ["nobody", "root"] }] }));
  grant({ host_paths: [path("shared"), path("linked"), `${path("public")}:ro`], capabilities: ["NET_BIND_SERVICE"] });
  [agentPort] = await freePorts(1);
  [registry, layer] = await Promise.all([TestRegistry.start(), makeLayer(HOSTILE_ROOT)]);
  image = await imageOf("plain");
  cluster = await ProcessCluster.start({
    masters: 1,
    agents: 1,
    etcd: { members: 1 },
    workDirectory: directory,
    masterFlags: ["--no-root-submissions", `--task-privileges=${path("privileges.json")}`],
    agentFlags: [`--http-port=${agentPort}`, `--http-credentials=${path("passwords.json")}`],
  });
  scheduler = await cluster.scheduler({ user: "nobody", principal: "ads" });
});

test.after.always(async () => {
  await cluster?.[Symbol.asyncDispose]();
  await registry?.[Symbol.asyncDispose]();
  if (directory !== undefined) rmSync(directory, { recursive: true, force: true });
});

const imageOf = (name, config = {}) => registry.push(name, buildImage([layer], { Env: ["PATH=/bin"], ...config }));
const docker = (info = {}, more = {}) => ({ type: 1, docker: { image, ...info }, ...more });
const parameters = (pairs) => ({ parameters: Object.entries(pairs).map(([key, value]) => ({ key, value })) });
const mesos = (name, more = {}) => ({ type: 2, mesos: { image: { type: 2, docker: { name } } }, ...more });
const volume = (hostPath, containerPath, mode = RW) => ({ hostPath, containerPath, mode });
const sandboxOf = (status) => join(cluster.agents[0].workDirectory, "sandboxes", status.containerStatus?.containerId?.value ?? "none");
const read = (file) => (existsSync(file) ? readFileSync(file, "utf8").trim() : "");

async function launch(command, container, options = {}) {
  const id = `task-${(tasks += 1)}`;
  await scheduler.launch([{ ...commandTask({ id, command, mem: 64, ...options }), container: container && ContainerInfo.fromPartial(container) }]);
  return id;
}

async function run(command, container, options) {
  const id = await launch(command, container, options);
  const status = await eventually(`the end of ${id}`, () => scheduler.told(id).find(({ state }) => isTerminal(state)));
  const [out, err] = ["stdout", "stderr"].map((name) => read(join(sandboxOf(status), name)));
  return { state: taskStateName(status.state), message: `${status.message ?? ""} ${err}`, out, sandbox: sandboxOf(status) };
}

async function call(type, body) {
  const headers = { "content-type": "application/json", accept: "application/json", authorization: `Basic ${btoa("ads:password")}` };
  const request = JSON.stringify({ type, [type.toLowerCase()]: body });
  const response = await fetch(`http://127.0.0.1:${agentPort}/api/v1`, { method: "POST", headers, body: request });
  return { code: response.status, text: await response.text() };
}

async function assertOutput(t, expected, ...task) {
  const { state, out, message, sandbox } = await run(...task);
  t.deepEqual({ state, out }, { state: "TASK_FINISHED", out: expected }, message);
  return sandbox;
}

async function assertRefused(t, reason, container, options) {
  const { state, out, message } = await run("echo started", container, options);
  t.regex(message, reason);
  t.not(state, "TASK_FINISHED");
  t.is(out, "");
}

onHost("6.10: a task runs with the host's uid and gid of its granted user, whatever its image calls that user", async (t) => {
  const ids = `${NOBODY}\n${execFileSync("id", ["-g", "nobody"], { encoding: "utf8" }).trim()}`;
  await assertOutput(t, ids, "id -u; id -G", docker());
  await assertOutput(t, ids, "id -u; id -G", docker(), { user: "nobody" });
  await assertOutput(t, ids, "id -u; id -G", docker({ image: await imageOf("named", { User: "nobody" }) }));
  await assertOutput(t, ids, "id -u; id -G", docker({ image: await imageOf("numbered", { User: String(NOBODY) }) }));
  await assertOutput(t, ids, "id -u; id -G", mesos(await imageOf("root", { User: "root" })));
  await assertOutput(t, "1", "id -u", docker(parameters({ "-u": "daemon" })));
});

onHost("6.10: neither an image nor a parameter leads to a user or group outside the grant", async (t) => {
  await assertRefused(t, /resolves to uid 0/, docker({ image: await imageOf("root", { User: "root" }) }));
  await assertRefused(t, /resolves to uid 4242.*Set command.user/, docker({ image: await imageOf("app", { User: "app" }) }));
  await assertRefused(t, /resolves to gid 0/, docker(), { user: "nobody:0" });
  for (const user of ["0", "", "root:root", ":0"]) await assertRefused(t, /Not authorized/, docker(parameters({ user })));
});

onHost("6.10: plain tasks, containers and their health checks have no_new_privs", async (t) => {
  const flag = "grep NoNewPrivs /proc/self/status";
  for (const container of [undefined, docker(), { type: 2, hostname: "h" }]) await assertOutput(t, "NoNewPrivs:\t1", flag, container);
  const id = await launch("sleep 600", undefined, { healthCheck: { command: `${flag} > checked`, delayMs: 0, intervalMs: 200 } });
  const file = join(sandboxOf(await scheduler.until(id, "TASK_RUNNING")), "checked");
  t.is(await eventually("the check", () => read(file) || undefined), "NoNewPrivs:\t1");
  await scheduler.kill(id, 0);
});

onHost("6.10: a capability needs a grant, and so does a hard limit above the agent's", async (t) => {
  const capability = (name) => ({ type: 2, linuxInfo: { effectiveCapabilities: { capabilities: [Capability[name]] } } });
  await assertOutput(t, "CapEff:\t0000000000000400", "grep CapEff /proc/self/status", capability("NET_BIND_SERVICE"));
  await assertRefused(t, /may not use the capability CAP_DAC_READ_SEARCH.*--task-privileges/, capability("DAC_READ_SEARCH"));
  await assertOutput(t, "100", "ulimit -n", docker(parameters({ ulimit: "nofile=100" })));
  await assertRefused(t, /may not raise a hard resource limit/, docker(parameters({ ulimit: "nofile=-1" })));
});

onHost("6.10: granted host paths are mounted and created with the rights of the task's user", async (t) => {
  const volumes = (...given) => docker({}, { volumes: given });
  await assertOutput(t, "public", "cat /p/file; ! touch /p/new", volumes(volume(path("public"), "/p", RO)));
  await assertOutput(t, "public", "cat /file", volumes(volume(path("public/file"), "/file", RO)));
  await assertOutput(t, "", "touch /data/written", volumes(volume(path("shared/new/deep"), "/data")));
  t.is(statSync(path("shared/new/deep/written")).uid, NOBODY);
  symlinkSync("new", path("shared/current"));
  await assertOutput(t, "", "cat /data/deep/written", volumes(volume(path("shared/current"), "/data")));

  symlinkSync(directory, path("shared/escape"));
  await assertRefused(t, /escape is a symbolic link/, volumes(volume(path("shared/escape"), "/data")));
  await assertRefused(t, /escape is a symbolic link/, volumes(volume(path("shared/escape/made"), "/data")));
  await assertRefused(t, /permission denied/, volumes(volume(path("shared/closed/open"), "/data")));
  await assertRefused(t, /permission denied/, volumes(volume(path("public/made"), "/data", RO)));
  await assertRefused(t, /may not mount the host path .* for writing/, volumes(volume(path("public"), "/data")));
  await assertRefused(t, /may not mount the host path/, volumes(volume(`${path("shared")}/../marker`, "/data", RO)));
  t.false(existsSync(path("made")) || existsSync(path("public/made")));
});

onHost("6.10: a task without an image gets volumes in its sandbox, and the runtime creates nothing on the host for it", async (t) => {
  const volumes = (...given) => ({ type: 2, volumes: given });
  const command = "cat a/b/file; touch own a/own && stat -c ' %u' . a";
  await assertOutput(t, `public ${NOBODY}\n ${NOBODY}`, command, volumes(volume(path("public"), "a/b", RO)));
  await assertOutput(t, "public", "cat /mnt/file", volumes(volume(path("public"), "/mnt", RO)));

  symlinkSync(directory, path("shared/host"));
  await assertRefused(t, /inside another volume/, volumes(volume(path("shared"), "a"), volume("own", "a/host/planted")));
  await assertRefused(t, /can be replaced by a user other than root/, volumes(volume("own", path("shared/closed"))));
  t.false(existsSync(path("planted")));
});

onHost("6.10: a device node in an image cannot be opened, also with a read-only root or as a volume", async (t) => {
  const command = (node) => `busybox head -c 1 ${node} 2>&1; busybox head -c 1 /dev/zero | busybox wc -c`;
  await assertOutput(t, "head: /zero: Permission denied\n1", command("/zero"), docker());
  await assertOutput(t, "head: /zero: Permission denied\n1", `! touch /tmp/x && ${command("/zero")}`, docker(parameters({ "read-only": "true" })));
  const volumes = [{ image: { type: 2, docker: { name: image } }, containerPath: "/tool", mode: RO }];
  await assertOutput(t, "head: /tool/zero: Permission denied\n1", command("/tool/zero"), docker({}, { volumes }));
});

onHost("6.10: a nested container runs in the image of its task, with its own sandbox, and never as root", async (t) => {
  const id = await launch("sleep 600", docker());
  const status = await scheduler.until(id, "TASK_RUNNING");
  const nested = (value) => ({ container_id: { value, parent: status.containerStatus.containerId } });
  const value = `cat ${path("marker")}; id -u; grep NoNewPrivs /proc/self/status; echo own > $MESOS_SANDBOX/file; cat file; exit 3`;
  for (const user of [undefined, "nobody"]) {
    const name = `as-${user}`;
    t.is((await call("LAUNCH_NESTED_CONTAINER", { ...nested(name), command: { value, user } })).code, 200);
    t.is(JSON.parse((await call("WAIT_NESTED_CONTAINER", nested(name))).text).wait_nested_container.exit_status, 3 << 8);
    const sandbox = join(sandboxOf(status), "containers", name);
    t.deepEqual([read(join(sandbox, "stdout")), read(join(sandbox, "file"))], [`${NOBODY}\nNoNewPrivs:\t1\nown`, "own"]);
    t.is((await call("REMOVE_NESTED_CONTAINER", nested(name))).code, 200);
  }
  for (const type of ["LAUNCH_NESTED_CONTAINER", "LAUNCH_NESTED_CONTAINER_SESSION"]) {
    t.regex((await call(type, { ...nested("root"), command: { value: "id -u", user: "root" } })).text, /resolves to uid 0/);
  }

  await call("LAUNCH_NESTED_CONTAINER", { ...nested("killed"), command: { value: "echo started; exec sleep 777" } });
  await eventually("the nested container has started", () => read(join(sandboxOf(status), "containers/killed/stdout")) !== "");
  await call("KILL_NESTED_CONTAINER", nested("killed"));
  await call("WAIT_NESTED_CONTAINER", nested("killed"));
  const count = "while busybox pgrep -f 'sleep 77[7]'; do sleep 1; done; exit 5";
  await call("LAUNCH_NESTED_CONTAINER", { ...nested("count"), command: { value: count } });
  t.is(JSON.parse((await call("WAIT_NESTED_CONTAINER", nested("count"))).text).wait_nested_container.exit_status, 5 << 8);
  await scheduler.kill(id, 0);
});

onHost("6.10: a nested container keeps its PATH and reports its signal, also if a volume covers /mnt", async (t) => {
  const id = await launch("sleep 600", docker({}, { volumes: [volume(path("public"), "/mnt", RO)] }));
  const status = await scheduler.until(id, "TASK_RUNNING");
  const nested = { container_id: { value: "signaled", parent: status.containerStatus.containerId } };
  const environment = { variables: [{ name: "PATH", value: "/own:/bin" }] };
  await call("LAUNCH_NESTED_CONTAINER", { ...nested, command: { value: "echo $PATH > path; kill $$", environment } });
  t.is(JSON.parse((await call("WAIT_NESTED_CONTAINER", nested)).text).wait_nested_container.exit_status, 15);
  t.is(read(join(sandboxOf(status), "containers/signaled/path")), "/own:/bin");
  await scheduler.kill(id, 0);
});

onHost("6.10: a mount point or working directory inside a volume of the host needs the rights of the task's user", async (t) => {
  const data = volume(path("shared"), "/data");
  const working = (workdir) => docker(parameters({ workdir }), { volumes: [data] });
  const mounting = (target) => docker({}, { volumes: [data, volume("own", target)] });
  await assertOutput(t, "/data/work/here", "pwd", working("/data/work/here"));
  await assertOutput(t, "", "touch /data/inner/file", mounting("/data/inner"));
  mkdirSync(path("shared/foreign"));
  await assertRefused(t, /permission denied/, working("/data/closed/open"));
  await assertRefused(t, /volume .*planted/, working("/data/foreign/planted"));
  await assertRefused(t, /volume .*planted/, mounting("/data/foreign/planted"));
  t.false(existsSync(path("shared/foreign/planted")));
});

onHost("6.10: a granted path may be a symbolic link of root, but may not lead through a link of the task's user", async (t) => {
  const container = docker({}, { volumes: [volume(path("linked"), "/data")] });
  symlinkSync("shared/next", path("linked"));
  symlinkSync(path("public"), path("shared/next"));
  await assertOutput(t, "public", "cat /data/file", container);
  lchownSync(path("shared/next"), NOBODY, NOBODY);
  await assertRefused(t, /next is a symbolic link/, container);
});

onHost("6.10: a volume cannot replace the devices that the runtime opens as root", async (t) => {
  for (const target of ["/dev", "//dev/./"]) {
    const volumes = [volume("own", target)];
    for (const container of [{ type: 2, volumes }, docker({}, { volumes })]) await assertRefused(t, /which the runtime uses/, container);
  }
  await assertOutput(t, "", "touch /dev/shm/file", docker({}, { volumes: [volume("own", "/dev/shm")] }));
});

onHost("6.10: a health check in a container does not write to a file of another user that was moved in place of stderr", async (t) => {
  const command = "echo output; echo check >> $MESOS_SANDBOX/checks";
  const id = await launch("sleep 600", docker(), { healthCheck: { command, delayMs: 0, intervalMs: 200 } });
  const sandbox = sandboxOf(await scheduler.until(id, "TASK_RUNNING"));
  const [log, checks] = [join(sandbox, "stderr"), () => read(join(sandbox, "checks")).split("\n").length];
  await eventually("the output of a check", () => read(log).includes("output"));
  writeFileSync(join(sandbox, "foreign"), "of root", { mode: 0o600 });
  renameSync(join(sandbox, "foreign"), log);
  const before = checks();
  await eventually("two more checks", () => checks() >= before + 2);
  t.deepEqual([read(log), statSync(log).uid], ["of root", 0]);
  await scheduler.kill(id, 0);
});

onHost("6.10: a CPU limit beyond the kernel's largest quota is not a failure of the host", async (t) => {
  await scheduler.launch([{ ...commandTask({ id: "limited", command: "true", mem: 64 }), limits: { cpus: { value: 1e9 } } }]);
  const { state, message } = await eventually("its end", () => scheduler.told("limited").find((status) => isTerminal(status.state)));
  t.is(taskStateName(state), "TASK_FINISHED", message);
});

onHost("6.10: tasks with unusable volumes do not make the agent pause the starts of others", async (t) => {
  for (const source of ["stdout", "a\0b"]) {
    const ids = [];
    for (let count = 0; count < 3; count += 1) ids.push(await launch("true", { type: 2, volumes: [volume(source, "v")] }));
    for (const id of ids) {
      const { message } = await eventually(`the end of ${id}`, () => scheduler.told(id).find(({ state }) => isTerminal(state)));
      t.regex(message, /is not the file that the agent created|null bytes/);
    }
    await assertOutput(t, "started", "echo started");
  }
});

onHost("6.10: the number of volumes and the length of their paths are bounded, and many volumes work", async (t) => {
  const many = (count) => ({ type: 2, volumes: Array.from({ length: count }, (_, at) => volume("own", `${"d".repeat(200)}${at}/v`)) });
  await assertOutput(t, "100", "touch own/file; ls d*/v/file | wc -l", many(100));
  await assertRefused(t, /may not mount more than 256 volumes/, many(257));
  await assertRefused(t, /may not use a volume path of more than/, { type: 2, volumes: [volume("own", "d/".repeat(17))] });
});

onHost("6.10: a changed --task-privileges file applies to the next launch", async (t) => {
  const container = docker(parameters({ pid: "host" }));
  await assertRefused(t, /may not share the host's PID namespace/, container);
  grant({ allow: ["host_pid", "setuid"] });
  process.kill(cluster.masters[0].pid, "SIGHUP");
  await cluster.masters[0].logged(/the task privileges changed and were reloaded/);
  await assertOutput(t, "NoNewPrivs:\t0", "[ $$ != 1 ] && grep NoNewPrivs /proc/self/status", container);
});
