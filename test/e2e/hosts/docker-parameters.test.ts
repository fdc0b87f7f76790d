/** Docker parameters on a real master and agent. Each test looks at the container from inside. */
import { execFileSync } from "node:child_process";
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { commandTask, isTerminal, taskStateName } from "../../../src/sdk/index.ts";
import { ContainerInfo } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { buildImage, missingPrerequisite, makeLayer } from "../../agent/images/image-world.ts";
import { SmallRegistry } from "../../agent/images/small-registry.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Runc } from "../../support/hosts/host-programs.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";

const Host = { missing: Runc.missing ?? missingPrerequisite };
const onHost = test.serial.skipIf(Host.missing);
const isUnified = existsSync("/sys/fs/cgroup/cgroup.controllers");
const NO_NETWORK = { network: 3 };

/** `/linked` is an absolute link to a directory that the host has, too. */
const ROOT = `chmod 755 .; mkdir -p bin etc tmp proc data srv; chmod 1777 tmp; cp $BUSYBOX bin/busybox
  for name in sh echo id cat grep touch ls stat tty readlink mkdir cp mknod; do ln -s busybox bin/$name; done
  printf 'root:x:0:0::/:/bin/sh\\nnobody:x:65534:65534::/:/bin/sh\\n' > etc/passwd; echo audio:x:63: > etc/group
  echo seed > data/file; chown -R 70:71 data; chmod 750 data; ln -s /srv linked; echo image > srv/marker`;
const CONFIG = { Env: ["PATH=/bin", "FROM_IMAGE=image"], Volumes: { "/data": {}, "/linked": {}, "/missing/volume": {}, "/mnt": {} } };

let directory, cluster, registry, image, open, restricted;
let tasks = 0;
const path = (...names) => join(directory, ...names);
const read = (file) => (existsSync(file) ? readFileSync(file, "utf8").trim() : "");

test.before(async () => {
  if (Host.missing) return;
  directory = mkdtempSync(join(tmpdir(), "mesarch-parameters-"));
  chmodSync(directory, 0o755);
  mkdirSync(path("public"));
  execFileSync("mknod", ["-m", "666", path("public/zero"), "c", "1", "5"]);
  writeFileSync(path("public/env"), "\ufeff# comment\n\n  FROM_FILE=a b=c\r\nFROM_IMAGE=file\nFROM_TASK=file\nFROM_PARAMETER=file\nBARE\n");
  writeFileSync(path("public/closed"), "SECRET=1", { mode: 0o600 });
  writeFileSync(path("profile.json"), JSON.stringify(denying("chroot")));
  const grants = [{ principals: ["ads"], allow: ["devices"], host_paths: [path("public")] }];
  writeFileSync(path("privileges.json"), JSON.stringify({ grants }));
  const acls = {
    run_tasks: [
      { principals: { values: ["ads"] }, users: { values: ["nobody"] } },
      { principals: { values: ["ads"] }, users: { type: "NONE" } },
    ],
  };
  writeFileSync(path("acls.json"), JSON.stringify(acls));
  registry = await SmallRegistry.serve(buildImage([await makeLayer(ROOT)], CONFIG));
  image = `${registry.address}/app`;
  cluster = await ProcessCluster.start({
    masters: 1,
    agents: 1,
    etcd: { members: 1 },
    workDirectory: directory,
    masterFlags: [`--acls=${path("acls.json")}`, `--task-privileges=${path("privileges.json")}`],
    agentFlags: ["--pids-limit=500", "--cgroups-limit-swap", `--seccomp-profile=${path("profile.json")}`],
  });
  open = await cluster.scheduler({ user: "root", principal: "operations" });
  restricted = await cluster.scheduler({ user: "nobody", principal: "ads" });
});

test.after.always(async () => {
  await cluster?.[Symbol.asyncDispose]();
  await registry?.[Symbol.asyncDispose]();
  if (directory !== undefined) rmSync(directory, { recursive: true, force: true });
});

function denying(name) {
  return { defaultAction: "SCMP_ACT_ALLOW", syscalls: [{ names: [name], action: "SCMP_ACT_ERRNO", args: null }] };
}

/** `options` are written as for `docker run`, without the dashes. */
async function run(command, options, { scheduler = open, docker = {}, task = {} } = {}) {
  const id = `task-${(tasks += 1)}`;
  const parameters = options.map((option) => ({ key: option.split("=", 1)[0], value: option.split("=").slice(1).join("=") }));
  const container = ContainerInfo.fromPartial({ type: 1, docker: { image, parameters, ...docker } });
  await scheduler.launch([{ ...commandTask({ id, command, cpus: 0.5, mem: 64, ...task }), container }]);
  const status = await eventually(`the end of ${id}`, () => scheduler.told(id).find(({ state }) => isTerminal(state)));
  const sandbox = join(cluster.agents[0].workDirectory, "sandboxes", status.containerStatus?.containerId?.value ?? "none");
  return {
    state: taskStateName(status.state),
    message: `${status.message ?? ""} ${read(join(sandbox, "stderr"))}`,
    out: read(join(sandbox, "stdout")),
    sandbox,
  };
}

async function assertOutput(t, expected, ...task) {
  const { state, out, message, sandbox } = await run(...task);
  t.deepEqual({ state, out }, { state: "TASK_FINISHED", out: [expected].flat().join("\n") }, message);
  return sandbox;
}

async function assertRejected(t, reason, options, more) {
  const { state, out, message } = await run("echo started", options, more);
  t.regex(message, reason);
  t.deepEqual({ state, out }, { state: "TASK_ERROR", out: "" });
}

/** Prints a file of the container's control group, which has another name in each version. */
const limit = (controller, legacy, unified) => `cat /sys/fs/cgroup/${isUnified ? unified : `${controller}/${legacy}`}`;

onHost("an unsupported parameter is TASK_ERROR before the image or any URI is requested", async (t) => {
  const task = { uris: [`http://${registry.address}/file`] };
  await assertRejected(t, /gpus of DockerInfo is not supported/, ["gpus=all"], { task });
  await assertRejected(t, /"NET_ADMN": it is not a Linux capability/, ["cap-add=NET_ADMN"], { task });
  t.deepEqual(registry.asked, []);
});

onHost("parameters that spell out Docker's defaults change nothing", async (t) => {
  const defaults = "volume-driver=local restart=no runtime=runc userns=host oom-kill-disable=false pids-limit=-1 memory-swappiness=-1 i=true t=false";
  await assertOutput(t, "500", limit("pids", "pids.max", "pids.max"), defaults.split(" "));
});

onHost("a read-only root has writable tmpfs mounts and image volumes, which keep the image's files and owners", async (t) => {
  const command = `touch /file 2> /dev/null || echo read-only; touch /data/new /missing/volume/new /anonymous/new /run/new $MESOS_SANDBOX/new
    cat /data/file /linked/marker; touch /linked/new; stat -c '%u %g %a' /data /run /cache; stat -f -c '%T %b' /cache
    cp /bin/busybox /run/true; cp /bin/busybox /tmp/true; /run/true 2> /dev/null || echo noexec; /tmp/true && echo exec`;
  const options = ["read-only=True", "tmpfs=/run", "tmpfs=/tmp:exec", "mount=type=tmpfs,dst=/cache,tmpfs-size=1MB,tmpfs-mode=700", "v=/anonymous"];
  const expected = ["read-only", "seed", "image", "70 71 750", "0 0 1777", "0 0 700", "tmpfs 256", "noexec", "exec"];
  const { message, out, sandbox } = await run(command, options);
  t.is(out, expected.join("\n"), message);
  t.notRegex(message, /touch/);
  t.true(existsSync(join(sandbox, "new")));
  t.false(existsSync("/srv/new"));
});

onHost("an image volume does not hide a volume of the task", async (t) => {
  await assertOutput(t, "", "echo kept > /missing/volume/file", [`v=${path("host/volume")}:/unused`, `v=${path("host")}:/missing:z`]);
  t.is(read(path("host/volume/file")), "kept");
});

onHost("a named volume starts with the image's files and outlives its task", async (t) => {
  await assertOutput(t, ["seed", "70"], "cat /data/file; stat -c %u /data; echo second > /data/file", ["volume=store:/data"]);
  await assertOutput(t, ["second", "read-only"], "cat /other/file; touch /other/new || echo read-only", [
    "mount=source=store,target=/other,readonly",
  ]);
  await assertOutput(t, "", "ls /data", ["volume=empty:/data:nocopy"]);
});

onHost("a bind mount needs its source, and a relative one is in the sandbox", async (t) => {
  const sandbox = await assertOutput(t, "closed", "ls /in | grep closed; echo out > /out/file", [
    `mount=type=bind,src=${path("public")},dst=/in,ro,bind-propagation=rslave`,
    "v=./results:/out",
  ]);
  t.is(read(join(sandbox, "results/file")), "out");
  t.not((await run("true", [`mount=type=bind,src=${path("absent")},dst=/in`])).state, "TASK_FINISHED");
  t.false(existsSync(path("absent")));
});

onHost("a privileged container has the host's devices, and image volumes that are not on an overlay", async (t) => {
  const devices = execFileSync("find", ["/dev", "-xdev", "(", "-type", "b", "-o", "-type", "c", ")", "!", "-name", "console"], { encoding: "utf8" });
  const command = `for device in ${devices.replaceAll("\n", " ")}; do [ -e $device ] || echo $device; done
    cat /data/file; stat -c %u /data; [ $(stat -f -c %t /data) = ${execFileSync("stat", ["-f", "-c", "%t", directory], { encoding: "utf8" }).trim()} ]`;
  await assertOutput(t, ["seed", "70"], command, [], { docker: { privileged: true } });
});

onHost("a device is created where the parameter says, with the access that it allows", async (t) => {
  execFileSync("mknod", [path("misc"), "c", "10", "237"]);
  const probe = "(: < /dev/mine) 2>&1 | grep -c 'not permitted'; (: > /dev/mine) 2>&1 | grep -c 'not permitted'; true";
  await assertOutput(t, ["0", "1"], probe, [`device=${path("misc")}:/dev/mine:r`]);
  await assertOutput(t, ["0", "0"], `mknod /dev/mine c 10 237; ${probe}`, ["device-cgroup-rule=c 10:* rwm"]);
  await assertOutput(t, "zero", "ls /dev/all", [`device=${path("public")}:/dev/all`]);
  await assertRejected(t, /is not a device/, [`device=${path("public/env")}`]);
});

onHost("resource parameters set the container's control group", async (t) => {
  const options = "m=48m memory-swap=48m cpu-period=50000 cpu-quota=10000 cpuset-cpus=0 pids-limit=77 oom-score-adj=321".split(" ");
  const command = [
    limit("memory", "memory.limit_in_bytes", "memory.max"),
    isUnified ? "cat /sys/fs/cgroup/cpu.max" : "echo $(cat /sys/fs/cgroup/cpu/cpu.cfs_quota_us /sys/fs/cgroup/cpu/cpu.cfs_period_us)",
    limit("pids", "pids.max", "pids.max"),
    "grep Cpus_allowed_list /proc/self/status; cat /proc/self/oom_score_adj",
  ].join("; ");
  await assertOutput(t, [48 * 2 ** 20, "10000 50000", 77, "Cpus_allowed_list:\t0", 321], command, options);
  await assertOutput(t, isUnified ? "25000 100000" : "25000", limit("cpu", "cpu.cfs_quota_us", "cpu.max"), ["cpus=.25"]);
});

onHost("groups, sysctls, namespaces and a terminal are as requested", async (t) => {
  await assertOutput(t, "0 63 4000", "id -G", ["group-add=audio", "group-add=4000"]);
  const sysctls = "cd /proc/sys; cat net/core/somaxconn kernel/msgmax net/ipv4/ip_unprivileged_port_start";
  await assertOutput(t, [777, 4321, 0], sysctls, ["sysctl=net.core.somaxconn=777", "sysctl=kernel.msgmax=4321"], { docker: NO_NETWORK });
  const own = (type) => execFileSync("readlink", [`/proc/self/ns/${type}`], { encoding: "utf8" }).trim();
  await assertOutput(t, [own("uts"), own("cgroup")], "readlink /proc/self/ns/uts; readlink /proc/self/ns/cgroup", ["uts=host", "cgroupns=host"], {
    docker: NO_NETWORK,
  });
  await assertOutput(t, "", `[ "$(readlink /proc/self/ns/cgroup)" != '${own("cgroup")}' ]`, ["cgroupns=private"]);
  await assertOutput(t, "/dev/pts/0", "tty", ["t=true"]);
});

onHost("an entry point replaces the shell of a shell command", async (t) => {
  await assertOutput(t, "-c text", "text", ["entrypoint=/bin/echo"]);
  await assertOutput(t, "text", "echo text", ["entrypoint="]);
});

onHost("an env-file overrides the image, and neither the task nor the parameter env", async (t) => {
  const command = 'echo "$FROM_FILE,$FROM_IMAGE,$FROM_TASK,$FROM_PARAMETER,${BARE-unset}"';
  const task = { env: { FROM_TASK: "task" } };
  await assertOutput(t, "a b=c,file,task,parameter,unset", command, ["e=FROM_PARAMETER=parameter", "e=FROM_TASK", `env-file=${path("public/env")}`], {
    task,
  });
  await assertOutput(t, "a b=c", 'echo "$FROM_FILE"', ["env-file=env"], { task: { uris: [path("public/env")] } });
  await assertRejected(t, /env-file "absent"/, ["env-file=absent"]);
});

onHost("the agent's seccomp profile applies, unless the task names its own", async (t) => {
  const command = "busybox chroot / /bin/id > /dev/null 2>&1 || echo no chroot; mkdir /made 2> /dev/null || echo no mkdir";
  writeFileSync(path("own.json"), JSON.stringify({ ...denying("mkdir"), syscalls: [...denying("mkdir").syscalls, ...denying("mkdirat").syscalls] }));
  await assertOutput(t, "no chroot", command, []);
  await assertOutput(t, "no mkdir", command, [`security-opt=seccomp=${path("own.json")}`]);
});

onHost("6.10: a restricted task can lower its limits, and cannot raise them", async (t) => {
  const as = { scheduler: restricted };
  const command = `${limit("memory", "memory.limit_in_bytes", "memory.max")}; touch /run/file`;
  await assertOutput(t, 40 * 2 ** 20, command, "m=40m c=256 cpus=0.1 pids-limit=50 memory-swap=40m oom-score-adj=5 tmpfs=/run".split(" "), as);
  for (const option of "m=65m c=513 pids-limit=501 memory-swap=-1 memory-swappiness=1 oom-score-adj=-1 oom-kill-disable=1".split(" ")) {
    await assertRejected(t, /may not use Docker parameters to exceed/, [option], as);
  }
});

onHost("6.10: a restricted task reaches files and devices only within its grant and with its user's rights", async (t) => {
  const as = { scheduler: restricted };
  const granted = [`env-file=${path("public/env")}`, `device=${path("public/zero")}:/dev/mine`];
  await assertOutput(t, ["a b=c", "1:5"], 'echo "$FROM_FILE"; stat -c %t:%T /dev/mine', granted, as);
  await assertRejected(t, /permission/i, [`env-file=${path("public/closed")}`], as);
  await assertRejected(t, /may not mount the host path/, [`env-file=${path("acls.json")}`], as);
  await assertRejected(t, /may not mount the host path/, ["device=/dev/zero"], as);
  await assertRejected(t, /which the runtime uses/, [`device=${path("public/zero")}:/dev/null`], as);
  await assertRejected(t, /which the runtime uses/, ["tmpfs=/dev"], as);
  await assertRejected(t, /named volume/, ["v=store:/data"], as);
  await assertRejected(t, /supplementary group/, ["group-add=0"], as);
});
