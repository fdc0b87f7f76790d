/** Generates arbitrary containers for a restricted framework, and checks the runtime's configuration against the grant (6.10). */
import test from "ava";
import * as fc from "fast-check";
import { asContainer } from "../../../../src/agent/runs/run-container.ts";
import { configurationOf } from "../../../../src/agent/containers/oci/configuration.ts";
import { checkGrant, withoutImageDevices } from "../../../../src/agent/containers/oci/restriction.ts";
import { authorizeRun } from "../../../../src/core/authorization/run-grant.ts";
import { readTaskPrivileges } from "../../../../src/core/authorization/task-privileges.ts";
import { DEFAULT_CAPABILITIES, PRIVILEGES } from "../../../../src/core/model/containers/privileges.ts";
import { CapabilityInfo_Capability as Capability, CommandInfo, ContainerInfo } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { runs } from "../../../support/property-runs.ts";

const CAPABILITIES = ["SETUID", "KILL", "NET_ADMIN", "SYS_ADMIN"];
const PATHS = ["/srv", "/srv/a", "//srv/./a/", "/srv/../etc", "/srv2", "/data", "/data/x", "/", "own"];
const USERS = ["nobody", "web", "root", "0", "", "other", "nobody:0", ":0"];
const HARD_LIMITS = new Map([["RLIMIT_NOFILE", 1000]]);
const ALLOWANCE = { limits: { cpus: 1, cpuLimit: 0.5, memoryBytes: 2 ** 26, keptMemoryBytes: 2 ** 25 }, maxProcesses: 100, swaps: false };
const ownCapabilities = new Set([...DEFAULT_CAPABILITIES, ...CAPABILITIES.map((name) => `CAP_${name}`)]);

const rarely = (arbitrary) => fc.oneof({ weight: 4, arbitrary: fc.constant(undefined) }, arbitrary);
const few = (arbitrary) => fc.array(arbitrary, { maxLength: 2 });
const one = (...values) => fc.constantFrom(...values);
const capabilityInfo = rarely(fc.record({ capabilities: few(one(...CAPABILITIES.map((name) => Capability[name]))) }));
const parameter = (keys, value) => fc.record({ key: one(...keys, ...keys.map((key) => `--${key}`)), value });
const volumeOption = fc.tuple(one(...PATHS), one("", ":ro", ":rw")).map(([path, mode]) => `${path}:/target${mode}`);

const containers = fc.record({
  type: one(1, 2),
  mesos: fc.option(fc.constant({ image: { type: 2, docker: { name: "app" } } }), { nil: undefined, freq: 2 }),
  docker: fc.record({
    image: fc.constant("app"),
    privileged: rarely(fc.boolean()),
    parameters: few(
      fc.oneof(
        parameter(["user", "u"], one(...USERS)),
        parameter(["volume", "v"], volumeOption),
        parameter(["privileged", "read-only"], one("", "true", "false", "1", "T")),
        parameter(["cap-add", "cap-drop"], one("all", "cap_sys_admin", ...CAPABILITIES)),
        parameter(["pid", "ipc"], one("host", "private")),
        parameter(["security-opt"], one("seccomp=unconfined", "seccomp:unconfined", "no-new-privileges", "systempaths=unconfined")),
        parameter(["ulimit"], one("nofile=10", "nofile=10:2000", "nofile=-1", "rtprio=1")),
        parameter(["mount"], one(...PATHS.flatMap((path) => [`type=bind,src=${path},dst=/target`, `type=bind,source=${path},dst=/target,ro`]))),
        parameter(["device-cgroup-rule"], one("b *:* rwm")),
        parameter(["cgroupns"], one("host", "private")),
        parameter(["sysctl"], one("kernel.shmmax=1", "kernel.shm_rmid_forced=1")),
        parameter(["memory", "m", "memory-swap", "memory-reservation"], one("32m", "64m", "65m")),
        parameter(["cpu-shares", "c", "cpu-quota", "cpu-period"], one("1000", "1025", "50000", "50001", "-1")),
        parameter(["cpus", "pids-limit", "oom-score-adj", "memory-swappiness", "oom-kill-disable"], one("0", "1", "-1", "101", "0.5")),
      ),
    ),
  }),
  linuxInfo: fc.record({
    capabilityInfo,
    effectiveCapabilities: capabilityInfo,
    boundingCapabilities: capabilityInfo,
    sharePidNamespace: rarely(fc.boolean()),
    ipcMode: rarely(one(1, 2)),
    seccomp: rarely(fc.record({ unconfined: fc.boolean() })),
  }),
  volumes: few(
    fc
      .tuple(one(...PATHS), one(1, 2, undefined), one("hostPath", "source"))
      .map(([path, mode, form]) => ({ containerPath: "/target", mode, [form]: form === "source" ? { type: 4, hostPath: { path } } : path })),
  ),
});

const allowances = fc.record({
  principals: one(["ads"], ["*"]),
  allow: fc.subarray(Object.keys(PRIVILEGES)),
  capabilities: fc.subarray(CAPABILITIES),
  host_paths: fc.subarray(["/srv", "/data:ro"]),
});

/** Returns what the agent would give to the runtime, or undefined if it refuses the container. */
function configure(grant, command, container, imageUser) {
  const hasImage = container.type === 1 || container.mesos !== undefined;
  const config = { entrypoint: [], command: [], environment: [], workingDirectory: "", user: imageUser };
  const root = hasImage ? { mounts: [{ type: "overlay", source: "overlay", options: [] }], layers: [], config } : undefined;
  const { limits, ...host } = ALLOWANCE;
  const plain = {
    runId: "r",
    command: { shell: true, value: "x" },
    environment: {},
    sandbox: "/work/s",
    user: command.user || "nobody",
    grant,
    limits,
  };
  let spec;
  try {
    spec = asContainer(plain, command, container, { root }, new Set());
    checkGrant(spec.container, grant, HARD_LIMITS, ALLOWANCE);
  } catch (error) {
    if (error.code === "invalid" || error.code === "refused") return undefined;
    throw error;
  }
  const restricted = withoutImageDevices(spec.container);
  const volumes = restricted.volumes.filter(({ source }) => source.startsWith("/"));
  const order = {
    spec,
    user: { uid: 7, gid: 7, groups: [7, 8] },
    rootDirectory: "/run/root",
    groupPath: "/g",
    hidden: [],
    files: {},
    ownCapabilities,
    ...host,
  };
  return { user: spec.user, ...configurationOf({ ...order, container: { ...restricted, volumes } }), hasImage, restricted };
}

function isWithinAllowance({ cpu, memory, pids }, { oomScoreAdj = 0 }) {
  const swaps = (memory.swap ?? Infinity) > memory.limit && memory.swappiness !== 0;
  const isKillable = memory.disableOOMKiller !== true && oomScoreAdj >= 0;
  return (
    cpu.shares <= 1024 && cpu.quota > 0 && cpu.quota <= cpu.period / 2 + 1 && memory.limit <= 2 ** 26 && !swaps && isKillable && pids.limit <= 100
  );
}

function assertWithin(t, { process, linux, mounts, hasImage, restricted }, { allow, capabilities, host_paths }) {
  const may = (privilege) => allow.includes(privilege);
  const granted = capabilities.map((name) => `CAP_${name}`);
  const { bounding, ...held } = process.capabilities;
  t.deepEqual(
    Object.values(held)
      .flat()
      .filter((name) => !granted.includes(name)),
    [],
  );
  t.true(may("privileged") || bounding.every((name) => granted.includes(name) || DEFAULT_CAPABILITIES.includes(name)));
  t.true(may("setuid") || process.noNewPrivileges);
  t.true(may("privileged") || may("unconfined") || linux.seccomp !== undefined);
  t.true(may("privileged") || (!linux.resources.devices.some(({ allow: isAllowed }) => isAllowed) && linux.maskedPaths.includes("/proc/kcore")));
  t.true(may("host_pid") || linux.namespaces.some(({ type }) => type === "pid"));
  t.true(may("host_ipc") || linux.namespaces.some(({ type }) => type === "ipc"));
  t.true(may("sysctls") || linux.sysctl?.["kernel.shmmax"] === undefined);
  t.true(may("host_cgroups") || restricted.cgroupNamespace !== "host");
  t.true(may("resources") || isWithinAllowance(linux.resources, process), JSON.stringify(linux.resources));
  t.true(may("rlimits") || process.rlimits.every(({ type, hard }) => hard <= (HARD_LIMITS.get(type) ?? 0)));
  if (hasImage) t.deepEqual([process.user.additionalGids, restricted.root.mounts[0].options], [undefined, ["nodev"]]);
  for (const { source, options } of mounts.filter(({ destination }) => destination === "/target")) {
    const [, top] = source.split("/");
    t.true(host_paths.includes(`/${top}`) || (host_paths.includes(`/${top}:ro`) && options.includes("rro")), source);
  }
}

test("6.10: whatever the master accepts from a restricted framework stays within what the operator allowed", async (t) => {
  let [started, refused] = [0, 0];
  const launcher = { caller: { kind: "framework", principal: "ads", users: ["nobody", "web"] }, owner: "ads", frameworkUser: "nobody" };
  const property = fc.property(containers, allowances, rarely(one(...USERS)), (given, allowance, user) => {
    const [command, container] = [CommandInfo.fromPartial({ value: "x", user }), ContainerInfo.fromPartial(given)];
    const other = { principals: ["other"], allow: Object.keys(PRIVILEGES), capabilities: ["ALL"], host_paths: ["/"] };
    const authorized = authorizeRun({ taskPrivileges: readTaskPrivileges({ grants: [other, allowance] }).value }, launcher, { command, container });
    if (!authorized.ok) return void (refused += 1);
    t.deepEqual(authorized.value.users, ["nobody", "web"]);
    const configuration = configure(authorized.value, command, container, "");
    if (configuration === undefined) return;
    started += 1;
    t.regex(configuration.user, /^(?:nobody|web)(?::|$)/);
    assertWithin(t, configuration, allowance);
  });
  await fc.assert(property, runs(3_000));
  t.true(started > 200 && refused > 200, `${started} started, ${refused} refused`);
});

test("6.10: the agent holds a container to its grant even if the master did not check it", async (t) => {
  let started = 0;
  const property = fc.property(containers, allowances, (given, allowance) => {
    const [privileges] = readTaskPrivileges({ grants: [allowance] }).value.values();
    const command = CommandInfo.fromPartial({ value: "x" });
    const configuration = configure({ ...privileges, users: ["nobody"] }, command, ContainerInfo.fromPartial(given), "root");
    if (configuration === undefined) return;
    started += 1;
    assertWithin(t, configuration, allowance);
  });
  await fc.assert(property, runs(3_000));
  t.true(started > 200, `${started} started`);
});
