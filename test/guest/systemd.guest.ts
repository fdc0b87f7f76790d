/** The cluster of docs/start/production.md on a host with systemd. The last test reboots that host. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { Guest } from "./guest.ts";
import { addAgent, IMAGE, installEarlier, restartAgent, startCluster } from "./production.ts";
import { Scheduler, type Task } from "./scheduler.ts";
import { missingUnless } from "../support/prerequisites.ts";

const { GUEST_IMAGE: image, GUEST_DIRECTORY: keptDirectory, GUEST_EARLIER: earlierCheckout } = process.env;
const Earlier = { missing: missingUnless(earlierCheckout !== undefined, "an earlier release in GUEST_EARLIER") };
const MIB = 2 ** 20;
const GREEDY = "dd if=/dev/zero of=/dev/null bs=100M count=1";
const OUT_OF_MEMORY = { state: "TASK_FAILED", reason: "REASON_CONTAINER_LIMITATION_MEMORY" };
const IN_SCOPE = /^mesarch-tasks-[0-9a-f]{8}\.scope$/;
/** Tasks leave their results in /out. */
const volumes = [{ host_path: "/out", container_path: "/out", mode: "RW" }];
const CONTAINERS = {
  host: { type: "MESOS", volumes },
  image: { type: "MESOS", volumes, mesos: { image: { type: "DOCKER", docker: { name: IMAGE } } } },
  docker: { type: "DOCKER", volumes, docker: { image: IMAGE } },
};
const KINDS = { plain: undefined, ...CONTAINERS };

let directory: string;
let guest: Guest;
let scheduler: Scheduler;
/** The tasks that the reboot stops, besides its own. */
const awaitingReboot: string[] = [];

/** Returns one task of each kind, with the ids `<name>-<kind>`. */
function ofEachKind(name: string, task: (id: string) => Task, kinds: object = KINDS): Record<string, Task> {
  return Object.fromEntries(Object.entries(kinds).map(([kind, container]) => [`${name}-${kind}`, { ...task(`${name}-${kind}`), container }]));
}

/** A task that takes 5 s to stop, longer than the default grace period, and then exits with status 0. */
function service(id: string): Task {
  const command = `trap 'sleep 5; echo stopped > /out/${id}; exit 0' TERM; echo $$ > /out/${id}; while :; do sleep 1000 & wait; done`;
  return { command, graceSeconds: 20 };
}

async function startServices(tasks: Record<string, Task>, options?: object): Promise<void> {
  await scheduler.launch(tasks, options);
  for (const id of Object.keys(tasks)) await guest.until(`[ -s /out/${id} ]`);
}

/** These return shell expressions about a plain task. */
const pidOf = (id: string): string => `$(cat /out/${id})`;
const monitorOf = (id: string): string => `$(ps -o ppid= -p ${pidOf(id)})`;
const groupOf = (id: string): string => `/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/${pidOf(id)}/cgroup)`;
const unitOf = (pid: string): Promise<string> => guest.sh(`ps -o unit:80= -p ${pid}`);

/** The flags of another agent on the same host. Ports 6052 and 6053 belong to etcd. */
function otherAgent(name: string, number: number): string {
  return `--hostname ${name} --work-dir /var/lib/${name} --http-port ${5051 + number} --grpc-port ${6060 + number}`;
}

test.before(async () => {
  directory = keptDirectory ?? (await mkdtemp(join(tmpdir(), "mesarch-guest-")));
  guest = await Guest.open(image, directory);
  await guest.sh("systemctl is-system-running --wait || :; rm -rf /out; mkdir -m 777 /out");
  scheduler = new Scheduler(guest.masterPort, await startCluster(guest));
  await scheduler.subscribe();
});

test.afterEach.always(async (t) => {
  if (!t.passed && guest !== undefined)
    t.log(await guest.sh("journalctl -n 25 -o cat -u '*-agent.service' -u 'mesarch-*' | grep -v guest-exec | cut -c 1-400"));
});

test.after.always(async () => {
  await scheduler?.teardown().catch(() => {});
  if (keptDirectory !== undefined) return guest?.disconnect();
  await guest?.powerOff();
  await rm(directory, { recursive: true });
});

test("a task and its monitor are in a scope that systemd knows, and the task has its limits", async (t) => {
  await startServices({ limited: { ...service("limited"), cpus: 0.5, mem: 64 } });
  const scope = await unitOf(pidOf("limited"));
  t.regex(scope, IN_SCOPE);
  t.is(await unitOf(monitorOf("limited")), scope);
  t.is(await guest.sh(`systemctl is-active ${scope}; systemctl show --value -p Delegate ${scope}`), "active\nyes");
  t.is(await guest.sh(`cd ${groupOf("limited")}; cat cpu.weight memory.max`), `50\n${64 * MIB}`);
  t.is(await guest.sh("find /sys/fs/cgroup -maxdepth 1 -name 'mesarch*'"), "/sys/fs/cgroup/mesarch.slice");
  t.like(await scheduler.kill("limited"), { state: "TASK_KILLED" });
});

test("a container sees its own limits and no other group", async (t) => {
  const look = "cat /proc/self/cgroup /sys/fs/cgroup/memory.max; find /sys/fs/cgroup -type d";
  const tasks = ofEachKind("look", (id) => ({ command: `{ ${look}; } > /out/${id}`, mem: 64 }), CONTAINERS);
  await scheduler.launch(tasks);
  for (const id of Object.keys(tasks)) {
    t.like(await scheduler.end(id), { state: "TASK_FINISHED" }, id);
    t.is(await guest.sh(`cat /out/${id}`), `0::/\n${64 * MIB}\n/sys/fs/cgroup`, id);
  }
});

test("a task of any kind ends for memory when its child is killed for it", async (t) => {
  const tasks = { ...ofEachKind("waits", () => ({ command: `${GREEDY}; sleep 10000` })), exits: { command: `${GREEDY}; exit 0` } };
  await scheduler.launch({ ...tasks, fails: { command: "exit 1" } });
  for (const id of Object.keys(tasks)) t.like(await scheduler.end(id), OUT_OF_MEMORY, id);
  t.like(await scheduler.end("fails"), { state: "TASK_FAILED", reason: undefined });
});

test("the tasks of a group share the sum of their limits, unless share_cgroups is false", async (t) => {
  const large = { command: "sleep 10000", mem: 128 };
  const small = { command: `${GREEDY} && cat /sys/fs/cgroup/memory.max > /out/small`, container: CONTAINERS.image };
  await scheduler.launch({ small, large }, { asGroup: true });
  t.like(await scheduler.end("small"), { state: "TASK_FINISHED" });
  t.is(await guest.sh("cat /out/small"), String(192 * MIB));
  await scheduler.kill("large");

  const holds = (name: string, other: string): Task => ({
    command: `until [ -e /out/${other} ]; do sleep 0.1; done; dd if=/dev/zero bs=60M count=1 | { head -c 1 > /out/${name}; sleep 10000; }`,
  });
  await scheduler.launch({ first: holds("first", "small"), second: holds("second", "first") }, { asGroup: true });
  const ends = [await scheduler.end("first"), await scheduler.end("second")];
  t.true(
    ends.some(({ reason }) => reason === OUT_OF_MEMORY.reason),
    JSON.stringify(ends),
  );

  const container = { type: "MESOS", linux_info: { share_cgroups: false } };
  await scheduler.launch({ alone: { command: GREEDY, container }, beside: { ...large, container } }, { asGroup: true });
  t.like(await scheduler.end("alone"), OUT_OF_MEMORY);
  await guest.until("! find /sys/fs/cgroup/mesarch.slice -name 'shared-*' | grep .");
});

test("tasks weigh as much as the processors of their agent against other services", async (t) => {
  t.is(await guest.sh("systemctl show --value -p CPUWeight mesarch.slice"), "100");
  await startServices({ busy: { command: "echo $$ > /out/busy; while :; do :; done", cpus: 0.1 } });
  const used = (group: string): string => `sed -n 's/^usage_usec //p' ${group}/cpu.stat`;
  const sample = `${used(groupOf("busy"))}; ${used("/sys/fs/cgroup/system.slice")}`;
  const rivals = "for n in 1 2 3; do systemd-run --quiet --unit rival-$n sh -c 'while :; do :; done'; done";
  const [task0, services0, task1, services1] = (await guest.sh(`${rivals}; ${sample}; sleep 2; ${sample}; systemctl stop 'rival-*'`))
    .split("\n")
    .map(Number);
  const share = (task1 - task0) / (task1 - task0 + services1 - services0);
  t.log(`the task's share: ${share.toFixed(2)}`);
  t.true(share > 0.4 && share < 0.6);
  await scheduler.kill("busy");
});

test("a batch task leaves the processor to another task, and is the first to be killed for memory", async (t) => {
  const busy = (id: string): Task => ({ command: `echo $$ > /out/${id}; kill -STOP $$; while :; do :; done`, cpus: 0.1 });
  await startServices({ normal: busy("normal"), batch: { ...busy("batch"), priority: "batch" } });
  for (const id of ["normal", "batch"]) await guest.until(`grep -q stopped /proc/${pidOf(id)}/status`);
  t.is(await guest.sh(`cat ${groupOf("batch")}/cpu.idle /proc/${pidOf("batch")}/oom_score_adj`), "1\n1000");
  const both = `${pidOf("normal")} ${pidOf("batch")}`;
  const sample = `sed -n 's/^usage_usec //p' ${groupOf("normal")}/cpu.stat ${groupOf("batch")}/cpu.stat`;
  const samples = await guest.sh(`${sample}; kill -CONT ${both}; sleep 2; ${sample}; kill -KILL ${both}`);
  const [normal0, batch0, normal1, batch1] = samples.split("\n").map(Number);
  t.log(`the batch task used ${batch1 - batch0} µs, and the other ${normal1 - normal0} µs`);
  t.true(batch1 - batch0 < (normal1 - normal0) / 10);
});

test("stopping, restarting and reloading the agent leaves tasks and limits alone, and systemd finds no left-over process", async (t) => {
  await startServices(ofEachKind("stays", service, { plain: undefined, image: CONTAINERS.image }));
  await startServices({ unwatched: { command: `echo $$ > /out/unwatched; until [ -e /out/go ]; do sleep 0.2; done; ${GREEDY}; sleep 10000` } });
  const snapshot = `cat ${groupOf("stays-plain")}/memory.max ${groupOf("stays-plain")}/cgroup.procs /out/stays-*`;
  const [before, cursor] = [await guest.sh(snapshot), await guest.sh("journalctl -n 0 --show-cursor | sed -n 's/^-- cursor: //p'")];
  await guest.sh("systemctl stop mesarch-agent; systemctl daemon-reload; systemctl daemon-reexec; touch /out/go");
  await guest.until(`[ ! -d /proc/${pidOf("unwatched")} ]`);
  await restartAgent(guest, "mesarch-agent");
  t.like(await scheduler.end("unwatched"), OUT_OF_MEMORY);

  const pids = "systemctl show --value -p MainPID mesarch-agent mesarch-master";
  const running = await guest.sh(pids);
  await guest.sh("systemctl reload mesarch-agent mesarch-master");
  t.is(await guest.sh(snapshot), before);
  t.notRegex(await guest.sh(`journalctl -u mesarch-agent --after-cursor='${cursor}'`), /left-over|remains running|219/);
  for (const id of ["stays-plain", "stays-image"]) t.like(await scheduler.kill(id), { state: "TASK_KILLED" });
  t.is(await guest.sh(pids), running);
});

test("tasks start while the package is being replaced", async (t) => {
  await guest.sh("mv /usr/lib/mesarch /usr/lib/away");
  t.teardown(() => guest.sh("mv /usr/lib/away /usr/lib/mesarch"));
  const tasks = ofEachKind("replaced", () => ({ command: "exit 0" }), { plain: undefined, docker: CONTAINERS.docker });
  await scheduler.launch(tasks);
  for (const id of Object.keys(tasks)) t.like(await scheduler.end(id), { state: "TASK_FINISHED" }, id);
});

test("stopping the slice stops its tasks in order, also after its keeper was killed, and the next task starts it again", async (t) => {
  await startServices({ sliced: service("sliced") });
  const keeper = `/sys/fs/cgroup/mesarch.slice/${await unitOf(pidOf("sliced"))}/keeper`;
  await guest.sh(`echo 1 > ${keeper}/cgroup.kill`);
  await guest.until(`[ "$(wc -l < ${keeper}/cgroup.procs)" = 2 ]`);
  await guest.sh("systemctl stop mesarch.slice");
  t.like(await scheduler.end("sliced"), { state: "TASK_GONE" });
  t.is(await guest.sh("cat /out/sliced"), "stopped");
  await startServices({ again: service("again") });
  t.regex(await unitOf(pidOf("again")), IN_SCOPE);
  awaitingReboot.push("again");
});

test("an agent that is not root restarts while its tasks run, and limits them from systemd 254 on", async (t) => {
  await guest.sh("install -m 400 -o nobody /etc/mesarch.token /etc/unprivileged.token");
  const flags = `${otherAgent("unprivileged", 1)} --join-token /etc/unprivileged.token`;
  await addAgent(guest, "unprivileged-agent", { flags, settings: "User=nobody\nNotifyAccess=all\nStateDirectory=unprivileged" });
  await startServices({ modest: { ...service("modest"), user: "nobody", mem: 64 } }, { hostname: "unprivileged" });
  await restartAgent(guest, "unprivileged-agent");
  const version = Number(/\d+/.exec(await guest.sh("systemctl --version"))[0]);
  t.is(await guest.sh(`cat ${groupOf("modest")}/memory.max`), version >= 254 ? String(64 * MIB) : "max");
  awaitingReboot.push("modest");
});

test.skipIf(Earlier.missing)("the tasks of an earlier release are adopted, limited and cleaned up in their old groups", async (t) => {
  await installEarlier(guest, earlierCheckout);
  const flags = otherAgent("upgraded", 2);
  await addAgent(guest, "upgraded-agent", { program: "/opt/earlier/bin/mesarch", flags, settings: "Type=exec" });
  const greedy = { command: `echo $$ > /out/old-greedy; until [ -e /out/upgraded ]; do sleep 0.2; done; ${GREEDY}; sleep 10000` };
  const survivor = { command: `${GREEDY}; echo $$ > /out/old-survivor; until [ -e /out/upgraded ]; do sleep 0.2; done; exit 1` };
  await startServices({ "old-greedy": greedy, "old-survivor": survivor, "old-service": service("old-service") }, { hostname: "upgraded" });
  const group = await guest.sh(`echo ${groupOf("old-greedy")}`);
  t.regex(group, /^\/sys\/fs\/cgroup\/mesarch\//);

  await addAgent(guest, "upgraded-agent", { flags });
  t.regex(await unitOf(monitorOf("old-service")), IN_SCOPE);
  await guest.sh("touch /out/upgraded");
  t.like(await scheduler.end("old-greedy"), OUT_OF_MEMORY);
  t.like(await scheduler.end("old-survivor"), { state: "TASK_FAILED", reason: undefined });
  await guest.until(`[ ! -d ${group} ]`);
  awaitingReboot.push("old-service");
});

test("a reboot gives each task its grace period, waits no longer, and reports TASK_GONE", async (t) => {
  const [tasks, group] = [ofEachKind("last", service), ofEachKind("member", service, { plain: undefined, image: CONTAINERS.image })];
  const stubborn = { command: "trap '' TERM; echo $$ > /out/stubborn; sleep 10000", graceSeconds: 2 };
  await startServices({ ...tasks, stubborn });
  await startServices(group, { asGroup: true });
  const seconds = await guest.reboot();
  t.log(`${seconds} s from the request to the next start of the kernel`);
  t.true(seconds < 45);
  await scheduler.subscribe();
  const services = [...Object.keys({ ...tasks, ...group }), ...awaitingReboot];
  for (const id of [...services, "stubborn"]) t.like(await scheduler.end(id), { state: "TASK_GONE" }, id);
  for (const id of services) t.is(await guest.sh(`cat /out/${id}`), "stopped", id);
  await scheduler.launch({ after: { command: "exit 0", container: CONTAINERS.image } });
  t.like(await scheduler.end("after"), { state: "TASK_FINISHED" });
});
