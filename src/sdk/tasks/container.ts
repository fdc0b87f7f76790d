/** What a task is to have apart from its host, in plain values. */
import { MesarchError } from "../../base/errors.ts";
import { type ContainerInfo, ContainerInfo_Type, Image_Type, Volume_Mode } from "../../wire/gen/mesos/v1/mesos.ts";
import { stringsOf } from "../arguments.ts";

export interface ContainerOptions {
  /** Image that it runs in, as for `docker run`: `nginx`, `registry:5000/app:1.2`. Default: it sees the files of its host. */
  readonly image?: string | undefined;
  /** Checks with the registry whether the tag now points to another image. Default: a cached image is used. */
  readonly forcePull?: boolean | undefined;
  /** `SOURCE:TARGET` or `SOURCE:TARGET:ro`. A source that begins with `/` is a path of the host, any other one lies in its sandbox. */
  readonly volumes?: readonly string[] | undefined;
  /** Network that it joins, with an address of its own. Default: that of its host; with `ports`, `bridge`. */
  readonly network?: string | undefined;
  /** `HOST:CONTAINER` or `HOST:CONTAINER/udp`: ports of the host at which its own answer. The task needs those of the host among its resources. */
  readonly ports?: readonly string[] | undefined;
  readonly hostname?: string | undefined;
}

/** Throws `MesarchError` "invalid" for a volume or a port that cannot be read. */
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

/** The ports of the host that these take, as a resource has them. */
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
