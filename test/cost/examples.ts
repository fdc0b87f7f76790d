/** Valid messages with one entry in each list that the product interprets. A grown copy therefore passes validation as far as possible. */
import {
  ContainerInfo,
  ContainerInfo_DockerInfo_Network as DockerNetwork,
  ContainerInfo_Type as ContainerType,
  ExecutorInfo,
  ExecutorInfo_Type as ExecutorType,
  HealthCheck_Type as HealthType,
  Image_Type as ImageType,
  Resource,
  TaskInfo,
  Value_Type as ValueType,
  Volume_Mode as VolumeMode,
} from "../../src/wire/gen/mesos/v1/mesos.ts";

const PORT = 1_000;
const scalar = (name: string, value: number): Resource => Resource.fromPartial({ name, type: ValueType.SCALAR, scalar: { value } });
const ports = Resource.fromPartial({ name: "ports", type: ValueType.RANGES, ranges: { range: [{ begin: BigInt(PORT), end: 60_000n }] } });
const portMappings = [{ hostPort: PORT, containerPort: 80, protocol: "tcp" }];
const volumes = [{ containerPath: "/data", hostPath: "data", mode: VolumeMode.RW }];
const command = { value: "serve", uris: [{ value: "https://files.example/" }], environment: { variables: [{ name: "A", value: "b" }] } };

export const DOCKER_CONTAINER = ContainerInfo.fromPartial({
  type: ContainerType.DOCKER,
  docker: { image: "app", network: DockerNetwork.BRIDGE, portMappings, parameters: [{ key: "env", value: "B" }] },
  volumes,
});

export const MESOS_CONTAINER = ContainerInfo.fromPartial({
  type: ContainerType.MESOS,
  mesos: { image: { type: ImageType.DOCKER, docker: { name: "app" } } },
  networkInfos: [{ name: "overlay", portMappings }],
  volumes,
});

export const DEFAULT_EXECUTOR = ExecutorInfo.fromPartial({
  type: ExecutorType.DEFAULT,
  executorId: { value: "e" },
  resources: [scalar("cpus", 0.1), scalar("mem", 32), scalar("disk", 1)],
});

export const CUSTOM_EXECUTOR = ExecutorInfo.fromPartial({ ...DEFAULT_EXECUTOR, type: ExecutorType.CUSTOM, command });

/** A task with a command, a health check, ports and a container. */
export function fullTask(agentId: string, container: ContainerInfo = DOCKER_CONTAINER): TaskInfo {
  const healthCheck = { type: HealthType.COMMAND, command };
  return TaskInfo.fromPartial({ ...smallTask(agentId), resources: [ports, scalar("cpus", 1), scalar("mem", 64)], command, container, healthCheck });
}

export function smallTask(agentId: string, id = "t"): TaskInfo {
  const resources = [scalar("cpus", 0.001)];
  return TaskInfo.fromPartial({ name: "t", taskId: { value: id }, agentId: { value: agentId }, resources, command: { value: "true" } });
}
