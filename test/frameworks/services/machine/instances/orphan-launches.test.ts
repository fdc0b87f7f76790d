import test from "ava";
import { taskInfoOf } from "../../../../../src/frameworks/services/launch/task-info.ts";
import { orphanLaunchOf } from "../../../../../src/frameworks/services/machine/instances/orphan-launches.ts";
import { forOwner } from "../../../../../src/sdk/index.ts";
import { definitions } from "../../definitions.ts";

function launchOf(fields: object, hostPorts: (number | null)[]) {
  const [app] = definitions({ id: "web", cmd: "serve", ...fields }).apps;
  const info = forOwner(taskInfoOf({ app, taskId: "web.1", index: 2, version: "", host: "a", hostPorts }), { principal: "alice" });
  return orphanLaunchOf({ record: { info, agentId: "a1" }, agentAddress: "10.0.0.1:6051" });
}

const portMappings = [
  { name: "dns", containerPort: 53, hostPort: 0, protocol: "udp,tcp" },
  { name: "http", containerPort: 80, hostPort: 0 },
];

test("a definition cannot forge the address of its orphans", (t) => {
  const launch = launchOf({ env: { MESARCH_HOST_ADDRESS: "10.6.6.6" } }, [31_000]);
  t.like(launch, { owner: "alice", host: "10.0.0.1", index: 2, mode: "host", ports: [{ hostPort: 31_000, containerPort: 31_000 }] });
});

for (const type of ["DOCKER", "MESOS"]) {
  test(`the network and the ports of a ${type} container are recovered from its task`, (t) => {
    const container = { type, docker: { image: "web" }, portMappings };
    t.like(launchOf({ container, networks: [{ mode: "container/bridge" }] }, [31_000, 31_001]), {
      mode: "container/bridge",
      ports: [
        { name: "dns", protocol: "udp,tcp", hostPort: 31_000, containerPort: 53 },
        { name: "http", protocol: "tcp", hostPort: 31_001, containerPort: 80 },
      ],
    });
    const unmapped = { ...container, portMappings: [{ containerPort: 80 }] };
    t.like(launchOf({ container: unmapped, networks: [{ mode: "container", name: "cluster" }] }, [null]), {
      mode: "container",
      ports: [{ hostPort: undefined, containerPort: 80 }],
    });
  });
}
