import test from "ava";
import { containerCallError } from "../../../src/core/validation/container-call.ts";
import { Call, Call_Type as Type } from "../../../src/wire/gen/mesos/v1/agent/agent.ts";

const launch = (container) => {
  const launchContainer = { containerId: { value: "b", parent: { value: "a" } }, command: { value: "true" }, container: { type: 2, ...container } };
  return containerCallError(Call.fromPartial({ type: Type.LAUNCH_CONTAINER, launchContainer }));
};

test("a launch through the agent API is refused for each field that would have no effect", (t) => {
  const refused = {
    network_infos: { networkInfos: [{ name: "bridge" }] },
    rlimit_info: { rlimitInfo: { rlimits: [{ type: 8 }] } },
    "linux_info.bounding_capabilities": { linuxInfo: { boundingCapabilities: { capabilities: [] } } },
    "linux_info.seccomp": { linuxInfo: { seccomp: { unconfined: true } } },
    "linux_info.ipc_mode": { linuxInfo: { ipcMode: 1 } },
  };
  for (const [field, container] of Object.entries(refused)) t.true(launch(container)?.includes(`container.${field}' is not supported`), field);
});

test("a launch that asks for what it gets anyway is accepted", (t) => {
  t.is(launch({ ttyInfo: {}, networkInfos: [{}], linuxInfo: { sharePidNamespace: true, ipcMode: 2, shareCgroups: true } }), undefined);
});

test("a launch may have a host name and port mappings without a network, as in Mesos", (t) => {
  t.is(launch({ hostname: "h", networkInfos: [{ portMappings: [{ hostPort: 1, containerPort: 2 }] }] }), undefined);
});
