import test from "ava";
import { portMappingError } from "../../../src/core/validation/port-mappings.ts";
import { Resources } from "../../../src/core/model/resources/resources.ts";
import {
  ContainerInfo,
  ContainerInfo_DockerInfo_Network as DockerNetwork,
  ContainerInfo_Type as ContainerType,
} from "../../../src/wire/gen/mesos/v1/mesos.ts";

const parsed = Resources.parse("cpus:1;ports:[31000-31001];ports(web):[31005-31005]");
const resources = parsed.ok ? parsed.value : Resources.none;

type Mapping = readonly [hostPort: number, containerPort: number, protocol?: string];
const asMessages = (mappings: readonly Mapping[]) => mappings.map(([hostPort, containerPort, protocol]) => ({ hostPort, containerPort, protocol }));
const joined = (...mappings: readonly Mapping[]): string | undefined =>
  portMappingError(
    ContainerInfo.fromPartial({ type: ContainerType.MESOS, networkInfos: [{ name: "web", portMappings: asMessages(mappings) }] }),
    resources,
  );
const docker = (network: DockerNetwork | undefined, ...mappings: readonly Mapping[]): string | undefined =>
  portMappingError(
    ContainerInfo.fromPartial({ type: ContainerType.DOCKER, docker: { image: "web", network, portMappings: asMessages(mappings) } }),
    resources,
  );

test("a task may map only its allocated host ports, each once", (t) => {
  t.is(joined([31000, 80], [31000, 80, "UDP"], [31001, 80, "tcp"], [31005, 443]), undefined);
  t.is(joined([22, 80]), "Port 22/tcp is mapped, but is not among the allocated resources");
  t.is(joined([0, 80]), "Port 0/tcp is mapped, but is not among the allocated resources");
  t.is(joined([31000, 80], [31000, 81]), "Port 31000/tcp is mapped twice");
  t.is(joined([31000, 0]), "Port mapping 31000/tcp must have a container_port from 1 to 65535");
  t.is(joined([31000, 80, "sctp"]), "Port mapping 31000 must have protocol tcp or udp");
});

test("Docker containers may map ports only in the network modes BRIDGE and USER", (t) => {
  t.is(docker(DockerNetwork.BRIDGE, [31000, 80]), undefined);
  t.is(docker(DockerNetwork.USER, [31000, 80]), undefined);
  t.is(docker(DockerNetwork.BRIDGE, [31002, 80]), "Port 31002/tcp is mapped, but is not among the allocated resources");
  for (const network of [undefined, DockerNetwork.HOST, DockerNetwork.NONE]) {
    t.is(docker(network), undefined);
    t.is(docker(network, [31000, 80]), "Port mappings are supported only with the Docker network modes BRIDGE and USER");
  }
});
