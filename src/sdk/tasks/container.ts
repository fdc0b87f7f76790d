/** Plain options for a task's container. */
import { MesarchError } from "../../util/base/errors.ts";
import { type ContainerInfo, ContainerInfo_Type, Image_Type, Volume_Mode } from "../../wire/gen/mesos/v1/mesos.ts";
import { stringsOf } from "../arguments.ts";

export interface ContainerOptions {
  /** The image, as for `docker run`: `nginx`, `registry:5000/app:1.2`. Default: the task uses the host's file system. */
  readonly image?: string | undefined;
  /** Checks with the registry whether the tag now points to another image. Default: a cached image is used. */
  readonly forcePull?: boolean | undefined;
  /** `SOURCE:TARGET` or `SOURCE:TARGET:ro`. A source that begins with `/` is a host path; any other is relative to the sandbox. */
  readonly volumes?: readonly string[] | undefined;
  /** The network in which the container gets its own address. Default: the host's network, or `bridge` if `ports` is set. */
  readonly network?: string | undefined;
  /** Port mappings, as `HOST:CONTAINER` or `HOST:CONTAINER/udp`. The task's resources must include the host ports. */
  readonly ports?: readonly string[] | undefined;
  readonly hostname?: string | undefined;
}

/** Throws `MesarchError` "invalid" for a malformed volume or port mapping. */
export function containerOf({ image, forcePull, volumes = [], network, ports = [], hostname }: ContainerOptions): ContainerInfo {
  const mappings = stringsOf("container.ports", ports).map(port);
  const name = network ?? (mappings.length > 0 ? "bridge" : undefined);
  return {
    type: ContainerInfo_Type.MESOS,
    hostname,
    mesos:
      image === undefined ? undefined : { image: { type: Image_Type.DOCKER, docker: { name: image }, ...(forcePull === true && { cached: false }) } },
    volumes: stringsOf("container.volumes", volumes).map(volume),
    networkInfos: name === undefined ? [] : [{ name, ipAddresses: [], groups: [], portMappings: mappings }],
  };
}

function volume(text: string): ContainerInfo["volumes"][number] {
  const [, hostPath, containerPath, mode = "rw"] = /^([^:]+):([^:]+)(?::(ro|rw))?$/.exec(text) ?? [];
  if (hostPath === undefined)
    throw new MesarchError("invalid", `volume ${JSON.stringify(text)} must have the form SOURCE:TARGET or SOURCE:TARGET:ro`);
  return { hostPath, containerPath, mode: mode === "ro" ? Volume_Mode.RO : Volume_Mode.RW };
}

/** Returns the host ports of the port mappings, as the ranges of a resource. */
export function hostPorts({ ports = [] }: ContainerOptions): { begin: bigint; end: bigint }[] {
  return stringsOf("container.ports", ports)
    .map((text) => BigInt(port(text).hostPort!))
    .map((number) => ({ begin: number, end: number }));
}

function port(text: string): ContainerInfo["networkInfos"][number]["portMappings"][number] {
  const [, host, container, protocol = "tcp"] = /^(\d{1,5}):(\d{1,5})(?:\/(tcp|udp))?$/.exec(text) ?? [];
  if ([host, container].some((number) => !(Number(number) > 0 && Number(number) < 65_536))) {
    throw new MesarchError("invalid", `port ${JSON.stringify(text)} must have the form HOST:CONTAINER or HOST:CONTAINER/udp`);
  }
  return { hostPort: Number(host), containerPort: Number(container), protocol };
}
