/** Reads from a ContainerInfo what it requests from the host. The master and the agent share these parsers so that they cannot disagree. */
import {
  CapabilityInfo_Capability as Capability,
  type CapabilityInfo,
  type ContainerInfo,
  LinuxInfo_IpcMode as IpcMode,
  type Parameter,
  type Volume,
  Volume_Mode as VolumeMode,
} from "../wire/gen/mesos/v1/mesos.ts";
import { dockerNetworkingOf } from "./docker-networking.ts";
import { dockerParameterName } from "./docker-parameter-name.ts";
import { capabilityName, capabilityRequests, type Privilege, type PrivilegeRequest } from "./privileges.ts";

const CAPABILITY_NAMES: ReadonlyMap<number, string> = new Map(Object.entries(Capability).map(([name, number]) => [number, capabilityName(name)]));

/** Lists the requests that need a grant. Resource limits are missing, because only the agent knows which ones exceed its own. */
export function privilegesRequestedBy(container: ContainerInfo): PrivilegeRequest[] {
  const { docker, linuxInfo, networkInfos } = container;
  const values = (name: string): string[] => parameterValues(docker?.parameters, name);
  const flags: { readonly [P in Privilege]?: boolean } = {
    privileged: docker?.privileged === true || values("privileged").some(isSwitchedOn),
    host_pid: linuxInfo?.sharePidNamespace === true || values("pid").includes("host"),
    host_ipc: linuxInfo?.ipcMode === IpcMode.SHARE_PARENT || values("ipc").includes("host"),
    unconfined: linuxInfo?.seccomp?.unconfined === true || values("security-opt").some(disablesSeccomp),
    ip_addresses:
      dockerNetworkingOf(container)?.choosesAddress === true ||
      networkInfos.some(({ name, ipAddresses }) => Boolean(name) && ipAddresses.some(({ ipAddress }) => Boolean(ipAddress))),
  };
  const effective = capabilityNames(linuxInfo?.effectiveCapabilities ?? linuxInfo?.capabilityInfo);
  const bounding = [...capabilityNames(linuxInfo?.boundingCapabilities), ...values("cap-add").map(capabilityName)];
  const mounts = mountsRequestedBy(container);
  return [
    ...flagRequests(flags),
    ...capabilityRequests(effective, bounding),
    ...mounts.flatMap(({ source: path, isReadOnly }) => (path.startsWith("/") ? [{ kind: "hostPath", path, isReadOnly } as const] : [])),
  ];
}

export interface MountRequest {
  readonly source: string;
  readonly target: string;
  readonly isReadOnly: boolean;
}

/** Lists the volumes of a container, including those in Docker parameters. */
export function mountsRequestedBy({ docker, volumes }: ContainerInfo): MountRequest[] {
  return [
    ...volumes.map((volume) => ({ source: volumeSource(volume), target: volume.containerPath ?? "", isReadOnly: volume.mode === VolumeMode.RO })),
    ...parameterValues(docker?.parameters, "volume").flatMap((value) => parseVolumeParameter(value) ?? []),
  ];
}

/** Turns the flags that are set into requests. */
export function flagRequests(flags: { readonly [P in Privilege]?: boolean | undefined }): PrivilegeRequest[] {
  return Object.entries(flags).flatMap(([kind, isSet]) => (isSet === true ? [{ kind: kind as Privilege }] : []));
}

export function capabilityNames(info: CapabilityInfo | undefined): string[] {
  return info?.capabilities.map((capability) => CAPABILITY_NAMES.get(capability) ?? "CAP_UNKNOWN") ?? [];
}

/** Returns an absolute path on the host or a path relative to the sandbox. The path is empty for images and secrets. */
export function volumeSource({ hostPath, source }: Volume): string {
  return source?.sandboxPath?.path ?? source?.hostPath?.path ?? hostPath ?? "";
}

/** Returns the values of all Docker parameters with this long name, in their order. */
export function parameterValues(parameters: readonly Parameter[] = [], name: string): string[] {
  return parameters.flatMap(({ key, value = "" }) => (dockerParameterName(key) === name ? [value] : []));
}

/** Parses `SOURCE:TARGET[:ro|rw]`. Returns undefined for any other form. */
export function parseVolumeParameter(value: string): MountRequest | undefined {
  const [, source, target, mode] = /^(\/[^:]*):(\/[^:]*)(?::(ro|rw))?$/.exec(value) ?? [];
  return source === undefined || target === undefined ? undefined : { source, target, isReadOnly: mode === "ro" };
}

export function isSwitchedOn(value: string): boolean {
  return value === "" || value === "true";
}

export function disablesSeccomp(securityOption: string): boolean {
  return /^seccomp[:=]unconfined$/.test(securityOption);
}
