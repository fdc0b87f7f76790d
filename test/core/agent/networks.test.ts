import test from "ava";
import { AgentWorld, exited, launchId, RUNNING } from "./agent-world.ts";
import { networkInfosOf, networksOf } from "../../../src/core/agent/networks.ts";
import {
  ContainerInfo,
  ContainerInfo_DockerInfo_Network as DockerNetwork,
  ContainerInfo_Type as ContainerType,
  ExecutorInfo_Type as ExecutorType,
} from "../../../src/wire/gen/mesos/v1/mesos.ts";

const MESOS = { type: ContainerType.MESOS };
const portMappings = [
  { hostPort: 31000, containerPort: 80 },
  { hostPort: 31001, containerPort: 53, protocol: "UDP" },
];
const ports = [
  { host: 31000, container: 80, protocol: "tcp" },
  { host: 31001, container: 53, protocol: "udp" },
] as const;
const docker = (network?: DockerNetwork, networkInfos: readonly { readonly name: string }[] = []): ContainerInfo =>
  ContainerInfo.fromPartial({ type: ContainerType.DOCKER, docker: { image: "web", network, portMappings }, networkInfos: [...networkInfos] });

test("a container joins the networks that it names, and otherwise uses the host's network", (t) => {
  t.is(networksOf(ContainerInfo.fromPartial(MESOS)), undefined);
  t.is(networksOf(ContainerInfo.fromPartial({ ...MESOS, networkInfos: [{ portMappings }] })), undefined);
  const labels = { labels: [{ key: "tier", value: "web" }] };
  const networkInfos = [{ name: "web", portMappings, labels, ipAddresses: [{ ipAddress: "10.0.0.7" }, {}] }, {}, { name: "data" }];
  t.deepEqual(networksOf(ContainerInfo.fromPartial({ ...MESOS, networkInfos })), [
    { name: "web", ports, labels: labels.labels, addresses: ["10.0.0.7"] },
    { name: "data", ports: [] },
  ]);
});

test("Docker network modes map to the same networks", (t) => {
  t.is(networksOf(docker()), undefined);
  t.is(networksOf(docker(DockerNetwork.HOST)), undefined);
  t.deepEqual(networksOf(docker(DockerNetwork.NONE)), []);
  t.deepEqual(networksOf(docker(DockerNetwork.BRIDGE, [{ name: "other" }])), [{ name: "bridge", ports }]);
  t.deepEqual(networksOf(docker(DockerNetwork.USER, [{ name: "web" }])), [{ name: "web", ports }]);
});

test("a status lists the addresses in each network, and always has at least one", (t) => {
  const joined = { namespace: "/n", nameServers: [], networks: [{ name: "web", addresses: ["10.0.0.7", "fd00::7"] }] };
  t.deepEqual(networkInfosOf(joined, [{ name: "web", ports }]), [
    {
      name: "web",
      ipAddresses: [
        { protocol: 1, ipAddress: "10.0.0.7" },
        { protocol: 2, ipAddress: "fd00::7" },
      ],
      groups: [],
      portMappings: [
        { hostPort: 31000, containerPort: 80, protocol: "tcp" },
        { hostPort: 31001, containerPort: 53, protocol: "udp" },
      ],
    },
  ]);
  t.is(networkInfosOf({ ...joined, networks: [] }, [])[0]?.ipAddresses[0]?.ipAddress, "127.0.0.1");
});

test("a run's ports and addresses are released before its end is reported", (t) => {
  const world = AgentWorld.started();
  const link = world.confirmed();
  const container = ContainerInfo.fromPartial({ ...MESOS, networkInfos: [{ name: "web" }] });
  const outputsOfEnd = (n: number, task: Partial<TaskInfo>): string[] => {
    link.launch(n, { task });
    world.run(n, RUNNING);
    link.acknowledge(world.update());
    world.take();
    world.run(n, exited(0));
    return world.take();
  };
  t.deepEqual(outputsOfEnd(1, { container }), ["freeNetworks 1", "update 1.2 TASK_FINISHED"]);
  t.deepEqual(outputsOfEnd(2, {}), ["update 2.2 TASK_FINISHED"]);
});

test("a group keeps its networks until the last of its tasks has ended", (t) => {
  const world = AgentWorld.started();
  const link = world.confirmed();
  const container = ContainerInfo.fromPartial({ ...MESOS, networkInfos: [{ name: "web" }] });
  const executor = { executorId: { value: "e" }, type: ExecutorType.DEFAULT, resources: [], container };
  link.launch(9, { task: { taskId: undefined, command: undefined, executor } });
  for (const n of [1, 2]) link.launch(n, { run: 9, group: { id: launchId(1), size: 2 }, task: { executor } });
  for (const n of [1, 2]) world.run(n, RUNNING);
  const freed = (): string[] => world.take().filter((output) => output.startsWith("freeNetworks"));
  world.run(1, exited(0));
  t.deepEqual(freed(), []);
  world.run(2, exited(0));
  t.deepEqual(freed(), ["freeNetworks 9"]);
});
