/** Tests the generated runtime configuration, including features that this host may lack. */
import test from "ava";
import { checkCapabilities } from "../../../../src/agent/containers/oci/capabilities.ts";
import { configurationOf } from "../../../../src/agent/containers/oci/configuration.ts";

const ownCapabilities = new Set(["CAP_CHOWN", "CAP_KILL", "CAP_SYS_ADMIN", "CAP_NET_ADMIN"]);

function configuration(container = {}, more = {}) {
  const spec = { runId: "r", command: { shell: true, value: "x" }, environment: { A: "b" }, sandbox: "/work/s", ...more.spec };
  return configurationOf({
    user: { uid: 0, gid: 0, groups: [] },
    rootDirectory: "/run/root",
    groupPath: "/mesarch/r/container",
    hidden: ["/work"],
    files: {},
    ownCapabilities,
    ...more,
    spec,
    container: { sandbox: "/work/s", workingDirectory: "/work/s", volumes: [], ...container },
  });
}

test("with the host's root, the agent's directories are hidden and the sandbox is mounted on top", (t) => {
  const { mounts } = configuration();
  const destinations = mounts.map(({ destination }) => destination);
  t.true(destinations.indexOf("/work") >= 0 && destinations.indexOf("/work") < destinations.indexOf("/work/s"));
  t.false(configuration({ root: { mounts: [], layers: [] } }).mounts.some(({ destination }) => destination === "/work"));
});

test("a nested volume is mounted after its parent, in whatever order they are listed", (t) => {
  const volume = (target) => ({ source: "/srv", target, isReadOnly: false });
  const { mounts } = configuration({ volumes: [volume("/data/logs"), volume("own"), volume("/data/")] });
  t.deepEqual(
    mounts.filter(({ source }) => source === "/srv").map(({ destination }) => destination),
    ["/data/", "/data/logs", "/work/s/own"],
  );
});

test("a writable volume has no option that makes runc clear the flags of its source's mount", (t) => {
  const { mounts } = configuration({ volumes: [{ source: "/srv", target: "/data", isReadOnly: false }] });
  for (const path of ["/srv", "/work/s"]) t.deepEqual(mounts.find(({ source }) => source === path).options, ["rbind", "rprivate"]);
});

test("capabilities are limited to the agent's, and a user other than root starts with none", (t) => {
  t.deepEqual(configuration().process.capabilities.effective, ["CAP_CHOWN", "CAP_KILL"]);
  t.deepEqual(configuration({ isPrivileged: true }).process.capabilities.bounding, [...ownCapabilities]);
  const user = { uid: 7, gid: 7, groups: [] };
  t.deepEqual(configuration({}, { user }).process.capabilities.effective, []);
  t.deepEqual(configuration({ capabilities: { effective: ["CAP_KILL", "CAP_SYS_BOOT"] } }, { user }).process.capabilities, {
    bounding: ["CAP_KILL"],
    effective: ["CAP_KILL"],
    permitted: ["CAP_KILL"],
    inheritable: ["CAP_KILL"],
    ambient: ["CAP_KILL"],
  });
});

test("system calls are denied without their capability, except in unfiltered and privileged containers", (t) => {
  const refused = (container) => configuration(container).linux.seccomp?.syscalls.flatMap(({ names, errnoRet }) => (errnoRet ? names : [])) ?? [];
  t.true(["mount", "bpf", "keyctl", "io_uring_setup"].every((name) => refused({}).includes(name)));
  const admin = refused({ capabilities: { bounding: ["CAP_SYS_ADMIN"] } });
  t.false(admin.includes("mount"));
  t.true(admin.includes("reboot"));
  t.deepEqual(refused({ filtersCalls: false }), []);
  t.deepEqual(refused({ isPrivileged: true }), []);
});

test("a container has its own namespaces unless it shares them, and joins a network namespace by path", (t) => {
  const types = (container) => configuration(container).linux.namespaces.map(({ type }) => type);
  t.deepEqual(types({}), ["mount", "pid", "ipc"]);
  t.deepEqual(types({ sharesProcesses: true, sharesMemory: true }), ["mount"]);
  const network = { namespace: "/run/netns/x", addresses: [], nameServers: [] };
  t.deepEqual(configuration({ network }).linux.namespaces.at(-1), { type: "network", path: "/run/netns/x" });
});

test("the run's limits are applied, and an infinite limit is written in the kernel's form", (t) => {
  const { linux, process } = configuration(
    { rlimits: [{ type: "RLIMIT_NOFILE", soft: 5, hard: Infinity }] },
    { maxProcesses: 9, swaps: false, isUnified: true, spec: { limits: { cpus: 0.5, cpuLimit: 2, memoryBytes: 64, keptMemoryBytes: 32 } } },
  );
  t.like(linux.resources, {
    cpu: { shares: 512, period: 100_000, quota: 200_000 },
    memory: { limit: 64, swap: 64, reservation: 32 },
    pids: { limit: 9 },
  });
  t.deepEqual(process.rlimits, [{ type: "RLIMIT_NOFILE", soft: 5, hard: 2 ** 64 }]);
  t.is(configuration({}, { spec: { limits: { memoryBytes: Infinity } } }).linux.resources.memory.limit, undefined);
});

test("PATH, TERM and LANG have defaults that the run can override", (t) => {
  const terminal = { rows: 24, columns: 80 };
  const usual = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
  t.deepEqual(configuration().process.env, [usual, "A=b"]);
  t.deepEqual(configuration({}, { spec: { terminal, environment: {} } }).process.env, [usual, "TERM=xterm", "LANG=C.UTF-8"]);
  t.deepEqual(configuration({}, { spec: { terminal, environment: { PATH: "/opt", TERM: "vt100" } } }).process.env, [
    "PATH=/opt",
    "TERM=vt100",
    "LANG=C.UTF-8",
  ]);
});

test("the GPUs of other runs are withheld even from a privileged container", (t) => {
  const [own, other] = [7, 8].map((minor) => ({ name: `nvidia${minor}`, major: 195, minor }));
  const rules = (container) => configuration(container, { devices: { own: [own], withheld: [other] } }).linux.resources.devices;
  const rule = (minor, allow) => ({ allow, type: "c", major: 195, minor, access: "rwm" });
  t.deepEqual(rules({}), [{ allow: false, access: "rwm" }, rule(7, true)]);
  t.deepEqual(rules({ isPrivileged: true }), [{ allow: true, access: "rwm" }, rule(8, false), rule(7, true)]);
});

test("with cgroup v2 a container has a cgroup namespace, and an OOM kill ends all of it", (t) => {
  const hasNamespace = ({ linux }) => linux.namespaces.some(({ type }) => type === "cgroup");
  const [unified, legacy] = [configuration({}, { isUnified: true }), configuration()];
  t.deepEqual([hasNamespace(unified), hasNamespace(legacy)], [true, false]);
  t.deepEqual([unified.linux.resources.unified, legacy.linux.resources.unified], [{ "memory.oom.group": "1" }, undefined]);
});

test("the energy counters of the host are masked", (t) => {
  t.true(configuration().linux.maskedPaths.includes("/sys/devices/virtual/powercap"));
});

test("swap parameters are translated for each version of control groups, and for a host that does not count swap", (t) => {
  const memory = (resources, more) => configuration({ resources }, { spec: { limits: { memoryBytes: 100 } }, ...more }).linux.resources.memory;
  t.deepEqual(memory({ memorySwapBytes: 150 }, { swaps: false }), { limit: 100, swap: 150 });
  t.deepEqual(memory({ memorySwapBytes: 100 }, { countsSwap: false }), { limit: 100, swappiness: 0 });
  t.deepEqual(memory({ memorySwapBytes: Infinity }, { isUnified: true, swaps: false }), { limit: 100, swap: -1 });
  t.deepEqual(memory({ swappiness: 0, disablesOomKill: true }, { isUnified: true }), { limit: 100, swap: 100 });
  t.deepEqual(memory({ swappiness: 10, disablesOomKill: true }), { limit: 100, swappiness: 10, disableOOMKiller: true });
});

test("a capability that is requested by name and that the agent lacks is refused", (t) => {
  for (const container of [{ addedCapabilities: ["CAP_BPF"] }, { capabilities: { effective: ["CAP_BPF"] } }]) {
    t.throws(() => checkCapabilities(container, ownCapabilities), { code: "refused", message: /CAP_BPF is not available/ });
  }
  t.notThrows(() => checkCapabilities({ addedCapabilities: ["CAP_ALL", "CAP_KILL"] }, ownCapabilities));
});
