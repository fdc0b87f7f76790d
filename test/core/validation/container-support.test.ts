import test from "ava";
import { containerSupportError } from "../../../src/core/validation/container-support.ts";
import { ignoredFields } from "../../../src/core/validation/ignored-fields.ts";
import { containerInGroup } from "../../../src/core/model/containers/group-container.ts";
import { stateName } from "../../../src/core/model/task-state.ts";
import { CapabilityInfo_Capability as Capability, ContainerInfo } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { AgentWorld } from "../agent/agent-world.ts";

const [DOCKER, MESOS, BRIDGE, USER] = [1, 2, 2, 4];
const IMAGE = { image: { type: 2, docker: { name: "app" } } };

const errorOf = (container) => containerSupportError(ContainerInfo.fromPartial(container), 128 * 2 ** 20);

/** `options` are written as for `docker run`, without the dashes, and separated by spaces. */
function withOptions(options, docker = {}) {
  const parameters = options.split(" ").map((option) => ({ key: option.split("=", 1)[0], value: option.split("=").slice(1).join("=") }));
  return { type: DOCKER, docker: { image: "app", parameters, ...docker } };
}

test("the parameters of published app definitions are accepted", (t) => {
  for (const options of [
    "volume-driver=local restart=no runtime=runc isolation=default pull=missing rm=true sig-proxy=true a=stdout d=false i= t=1",
    "memory=0 memory-swap=0 cpu-shares=0 cpus=0 cpu-quota=0 cpu-period=0 blkio-weight=0 kernel-memory=0 shm-size=0 cpuset-cpus=",
    "memory-swap=-1 memory-swappiness=0 memory-reservation=64MB oom-kill-disable=false oom-score-adj=-500 pids-limit=-1",
    "memory-swap=128m cpu-period=100000 cpu-quota=-1 cpuset-cpus=0-3,8 c=1024 ulimit=memlock=-1:-1 ulimit=nofile=65536",
    "tmpfs=/run:rw,noexec,nosuid,size=65536k tmpfs=/tmp:exec,mode=777 v=/a:/b:ro,Z v=/:/host:ro,rslave v=data:/srv:nocopy v=/cache",
    "mount=type=bind,source=/a,target=/b,readonly=true mount=src=data,dst=/c,volume-driver=local mount=type=tmpfs,destination=/d",
    "device=/dev/fuse device=/dev/sda:/dev/xvdc:r device=/dev/kvm:rw cap-add=ALL cap-drop=cap_mknod group-add=docker",
    "security-opt=apparmor:unconfined security-opt=label=disable security-opt=no-new-privileges:false security-opt=seccomp=/etc/chrome.json",
    "uts=host userns=host cgroupns=host ipc=shareable sysctl=kernel.shmmax=1 env-file=app.env shm-size=1Gi",
  ]) {
    t.is(errorOf(withOptions(options)), undefined, options);
  }
  t.is(errorOf(withOptions("sysctl=net.ipv4.ip_forward=1", { network: BRIDGE })), undefined);
});

test("a parameter that cannot take effect is rejected with the reason", (t) => {
  for (const [options, reason] of [
    ["cap-add=NET_ADMN", /"NET_ADMN": it is not a Linux capability/],
    ["cap-drop=unknown", /not a Linux capability/],
    ["privileged=yes", /true or false/],
    ["restart=always", /the framework restarts tasks/],
    ["runtime=nvidia", /only runc/],
    ["volume-driver=rexray", /only local/],
    ["pid=container:other", /supported values are host/],
    ["ulimit=files=1", /such as nofile/],
    ["ulimit=nofile=2:1", /soft limit exceeds/],
    ["v=/a:/b:rshared", /never propagate to the host/],
    ["v=/a:/b:ro,rw", /SOURCE:TARGET/],
    ["v=/a:/b:fast", /supported options/],
    ["v=/a:b", /absolute path/],
    ["v=/a:/", /other than \//],
    ["v=../other:/b", /inside the sandbox/],
    ["v=a/../../b:/b", /volume name/],
    ["mount=type=bind,dst=/b", /the source must be/],
    ["mount=type=tmpfs,src=/a,dst=/b", /supports only/],
    ["mount=type=tmpfs,dst=/b,tmpfs-size=much", /size=64m/],
    ["mount=src=data,dst=/b,volume-opt=type=nfs", /supports only/],
    ["tmpfs=/run:bind", /size=64m/],
    ["device=fuse", /HOST_PATH/],
    ["env-file=../other/env", /inside the sandbox/],
    ["security-opt=apparmor=custom", /AppArmor profiles are not applied/],
    ["security-opt=label=type:svirt_t", /SELinux labels are not applied/],
    ["sysctl=vm.max_map_count=262144", /the whole host/],
    ["sysctl=net./../vm/x=1", /the whole host/],
    ["sysctl=net.core.somaxconn=1024", /shares its network namespace/],
    ["sysctl=kernel.shmmax=1 ipc=host", /shares its ipc namespace/],
    ["uts=host hostname=web", /cannot be combined/],
    ["memory=1k", /at least 6m/],
    ["memory-swap=64m", /must not be below the memory limit/],
    ["memory=64m memory-reservation=65m", /must not exceed/],
    ["cpus=1 cpu-quota=5000", /cannot be combined/],
    ["cpuset-cpus=3-1", /a list such as/],
  ]) {
    t.regex(errorOf(withOptions(options)) ?? "accepted", reason, options);
  }
});

test("invalid and contradictory fields are rejected", (t) => {
  const capabilities = (...list) => ({ capabilities: list });
  for (const [container, reason] of [
    [{ type: DOCKER, docker: { image: "app", network: USER }, networkInfos: [{ name: "a" }, { name: "b" }] }, /would not join the network "b"/],
    [{ type: MESOS, linuxInfo: { effectiveCapabilities: capabilities(2000) } }, /does not know/],
    [{ type: MESOS, linuxInfo: { capabilityInfo: capabilities(), effectiveCapabilities: capabilities() } }, /Only one of/],
    [
      { type: MESOS, linuxInfo: { effectiveCapabilities: capabilities(Capability.KILL), boundingCapabilities: capabilities() } },
      /CAP_KILL is not among/,
    ],
    [{ type: MESOS, linuxInfo: { ipcMode: 2, shmSize: 1 } }, /shm_size/],
    [{ type: MESOS, rlimitInfo: { rlimits: [{ type: 0 }] } }, /unknown type/],
    [{ type: MESOS, rlimitInfo: { rlimits: [{ type: 10, soft: 2n, hard: 1n }] } }, /above its hard limit/],
    [{ type: MESOS, volumes: [{ containerPath: "v", source: { type: 4, hostPath: { path: "/a" }, sandboxPath: { path: "b" } } }] }, /does not match/],
  ]) {
    t.regex(errorOf(container) ?? "accepted", reason);
  }
  t.is(errorOf({ type: MESOS, mesos: IMAGE, docker: { image: "app" }, networkInfos: [{ ipAddresses: [{ protocol: 1 }] }] }), undefined);
  t.is(errorOf({ type: DOCKER, docker: { image: "app", network: BRIDGE }, networkInfos: [{ name: "mesos-bridge" }] }), undefined);
});

test("6.1: the agent starts nothing for a task or executor with an unsupported container", (t) => {
  const container = withOptions("gpus=all");
  const executor = (type) => ({ executorId: { value: "e" }, type, command: { value: "x" }, container });
  for (const task of [{ container }, { taskId: undefined, executor: executor(1) }, { taskId: undefined, executor: executor(2) }]) {
    const world = AgentWorld.started();
    world.confirmed().launch(1, { task });
    t.false(world.outputs.some(({ kind }) => kind === "start"));
    const { status } = world.update();
    t.is(stateName(status.state), "TASK_ERROR");
    t.regex(status.message, /gpus of DockerInfo is not supported/);
  }
});

const SECRET_WITH_PATH = { containerPath: "v", source: { type: 3, secret: { type: 2, value: {} }, sandboxPath: { path: "../other" } } };

test("6.1: a task with fields that Mesos ignores is started, and the fields are named", (t) => {
  const portMappings = [{ hostPort: 1, containerPort: 2 }];
  const docker = { image: "app" };
  for (const [container, ...paths] of [
    [{ type: MESOS, networkInfos: [{ portMappings }] }, "network_infos.port_mappings"],
    [{ type: MESOS, networkInfos: [{ ipAddresses: [{ ipAddress: "10.0.0.7" }] }] }, "network_infos.ip_addresses"],
    [{ type: MESOS, networkInfos: [{ groups: ["web"] }] }, "network_infos.groups"],
    [{ type: DOCKER, docker, networkInfos: [{ groups: ["web"] }] }, "network_infos.groups"],
    [{ type: MESOS, networkInfos: [{ name: "a", groups: ["web"], portMappings }] }],
    [{ ...withOptions("gpus=all"), type: MESOS }, "docker.image", "docker.parameters"],
    [{ type: MESOS, mesos: IMAGE, docker: { ...docker, network: BRIDGE, portMappings } }, "docker.network", "docker.port_mappings"],
    [{ type: MESOS, mesos: { image: { type: 2, docker: { name: "app", credential: { principal: "me" } } } } }, "image.docker.credential"],
    [{ type: MESOS, docker: { ...docker, privileged: true } }, "docker.image", "docker.privileged"],
    [{ type: MESOS, volumes: [SECRET_WITH_PATH] }, "volumes.source (fields of other types)"],
    [{ type: DOCKER, mesos: IMAGE, docker: { image: "other" } }, "mesos.image"],
    [{ type: DOCKER, docker, networkInfos: [{ name: "a" }] }, "network_infos.name"],
    [{ type: DOCKER, docker, linuxInfo: { ipcMode: 2, shmSize: 1 } }, "linux_info.shm_size"],
    [{ type: DOCKER, docker, linuxInfo: { capabilityInfo: {}, effectiveCapabilities: {} } }, "linux_info.capability_info"],
    [{ type: DOCKER, docker: { ...docker, network: USER, portMappings }, networkInfos: [{ name: "a" }] }],
  ]) {
    const world = AgentWorld.started();
    world.confirmed().launch(1, { task: { container } });
    t.deepEqual(world.take(), ["start 1"], paths.join());
    t.deepEqual(ignoredFields(ContainerInfo.fromPartial(container)), paths);
  }
});

test("the tasks of a group inherit an executor's secret volume, not the ignored path beside it", (t) => {
  const executor = ContainerInfo.fromPartial({ type: MESOS, volumes: [SECRET_WITH_PATH] });
  t.deepEqual(containerInGroup(undefined, executor).volumes, executor.volumes);
});
