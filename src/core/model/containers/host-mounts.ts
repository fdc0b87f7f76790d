/** Lists the paths of the host that a container mounts. The agent and the services framework share this, so they name the same paths. */
import type { Parameter } from "../../../wire/gen/mesos/v1/mesos.ts";
import { parameterValues } from "./container-requests.ts";
import { type BindMount, MOUNT_PARAMETERS, parseMountParameter } from "./docker-mounts.ts";
import { pathComponents } from "./privileges.ts";

export type HostMount = Pick<BindMount, "source" | "target" | "isReadOnly">;

/** Every host has its own devices, sockets, kernel files and settings. Many files mount them writable, but keep no data there. */
const SYSTEM_DIRECTORY = /^\/(dev|proc|sys|(var\/)?run(?!\/media\/)|(usr\/)?lib\/modules|usr\/share\/zoneinfo|etc\/ssl\/certs|tmp\/\.X11-unix)(\/|$)/;
const SYSTEM_FILE = /^\/etc\/(localtime|timezone|hosts|hostname|resolv\.conf|machine-id|passwd|group)$|\.sock(et)?$/;

/** The sources of the result are absolute and normalized. */
export function hostMountsIn(volumes: readonly HostMount[], parameters: readonly Parameter[] | undefined): HostMount[] {
  const parsed = MOUNT_PARAMETERS.flatMap((name) => parameterValues(parameters, name).map((value) => parseMountParameter(name, value)));
  const binds = parsed.flatMap((mount) => (mount.ok && mount.value.kind === "bind" ? [mount.value] : []));
  return [...volumes, ...binds]
    .filter(({ source }) => source.startsWith("/"))
    .map(({ source, target, isReadOnly }) => ({ source: `/${pathComponents(source).join("/")}`, target, isReadOnly }));
}

/** Judges only by the definition. The agent also checks what is at the path. */
export function mayHoldData({ source, isReadOnly }: HostMount): boolean {
  return !isReadOnly && !SYSTEM_DIRECTORY.test(source) && !SYSTEM_FILE.test(source);
}
