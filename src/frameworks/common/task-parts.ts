/** Builds the parts of a TaskInfo that services and jobs have in common. */
import { ContainerInfo_DockerInfo_Network, ContainerInfo_Type, Image_Type, type Resource, scalarResource, type TaskInfo } from "../../sdk/index.ts";

export type ContainerInfo = NonNullable<TaskInfo["container"]>;
export type NetworkInfo = ContainerInfo["networkInfos"][number];
type Secret = NonNullable<ContainerInfo["volumes"][number]["source"]>["secret"];

export interface Artifact {
  readonly uri: string;
  readonly extract: boolean;
  readonly executable: boolean;
  readonly cache: boolean;
  readonly destPath?: string | undefined;
}

export interface ContainerRequest {
  readonly type: "DOCKER" | "MESOS";
  readonly image?: string | undefined;
  readonly forcePullImage?: boolean | undefined;
  readonly volumes: ContainerInfo["volumes"];
  /** A network without a name is the agent's bridge. */
  readonly networks: readonly Pick<NetworkInfo, "name" | "labels" | "portMappings">[];
  /** Its groups on an isolated network. */
  readonly networkGroups?: readonly string[] | undefined;
  /** Only for MESOS: the credentials for the image registry. */
  readonly pullConfig?: Secret;
  /** These three are only for DOCKER. */
  readonly network: "HOST" | "BRIDGE" | "USER" | "NONE";
  readonly privileged?: boolean | undefined;
  readonly parameters?: readonly { readonly key: string; readonly value: string }[];
}

export function containerInfoOf(request: ContainerRequest): ContainerInfo {
  const { image, forcePullImage, volumes, networks, pullConfig, privileged, parameters = [], networkGroups = [] } = request;
  const infoOf = (each: ContainerRequest["networks"][number]): NetworkInfo => ({ ...networkInfoOf(each), groups: [...networkGroups] });
  if (request.type === "MESOS") {
    const docker = { name: image, ...(pullConfig && { config: pullConfig }) };
    const mesos = image === undefined ? undefined : { image: { type: Image_Type.DOCKER, docker, cached: !forcePullImage } };
    return { type: ContainerInfo_Type.MESOS, mesos, volumes, networkInfos: networks.map(infoOf) };
  }
  // A Docker container has its port mappings and the bridge in `docker`, not in `networkInfos`.
  const portMappings = networks.flatMap((each) => each.portMappings);
  const network = ContainerInfo_DockerInfo_Network[request.network];
  const docker = { image, network, portMappings, privileged, forcePullImage, parameters: [...parameters] };
  const networkInfos = networks.filter(({ name }) => name !== undefined).map((each) => infoOf({ ...each, portMappings: [] }));
  return { type: ContainerInfo_Type.DOCKER, docker, volumes, networkInfos };
}

export function scalarsOf({ cpus, mem, disk, gpus }: Readonly<Partial<Record<"cpus" | "mem" | "disk" | "gpus", number | undefined>>>): Resource[] {
  return Object.entries({ cpus, mem, disk, gpus }).flatMap(([name, amount = 0]) => (amount > 0 ? [scalarResource(name, amount)] : []));
}

export function urisOf(artifacts: readonly Artifact[]): NonNullable<TaskInfo["command"]>["uris"] {
  return artifacts.map(({ uri, extract, executable, cache, destPath }) => ({ value: uri, extract, executable, cache, outputFile: destPath }));
}

export function isRelativePath({ uri }: Artifact): boolean {
  return !uri.startsWith("/") && !uri.includes(":/");
}

function networkInfoOf({ name = "bridge", labels, portMappings }: ContainerRequest["networks"][number]): NetworkInfo {
  return { name, labels, portMappings, ipAddresses: [], groups: [] };
}
