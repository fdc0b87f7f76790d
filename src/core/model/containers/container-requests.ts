/** Reads from a ContainerInfo what it requests from the host. The master and the agent share these parsers so that they cannot disagree. */
import {
  CapabilityInfo_Capability as Capability,
  type CapabilityInfo,
  type ContainerInfo,
  LinuxInfo_IpcMode as IpcMode,
  type Parameter,
  type Volume,
  Volume_Mode as VolumeMode,
  Volume_Source_Type as SourceType,
} from "../../../wire/gen/mesos/v1/mesos.ts";
import { type DeviceMapping, type DockerMount, MOUNT_PARAMETERS, parseDeviceParameter, parseMountParameter } from "./docker-mounts.ts";
import { dockerNetworkingOf } from "./docker-networking.ts";
import { dockerParameterName } from "./docker-parameter-name.ts";
import { parseDockerBoolean, splitAssignment, splitSecurityOption } from "./docker-values.ts";
import { capabilityName, capabilityRequests, type Privilege, type PrivilegeRequest } from "./privileges.ts";
import { isHarmlessSysctl } from "./sysctls.ts";

const CAPABILITY_NAMES: ReadonlyMap<number, string> = new Map(Object.entries(Capability).map(([name, number]) => [number, capabilityName(name)]));

/** Lists the requests that need a grant. Most resource limits are missing, because only the agent knows which ones exceed its own. */
export function privilegesRequestedBy(container: ContainerInfo): PrivilegeRequest[] {
  const { docker, linuxInfo, networkInfos } = container;
  const values = valuesByName(docker?.parameters);
  const { mounts, devices, files } = pathsIn(container, values);
  const flags: { readonly [P in Privilege]?: boolean } = {
    privileged:
      docker?.privileged === true ||
      values("privileged").some(parseDockerBoolean) ||
      values("device-cgroup-rule").length > 0 ||
      securityOptions(values, "systempaths").length > 0,
    host_pid: linuxInfo?.sharePidNamespace === true || values("pid").includes("host"),
    host_ipc: linuxInfo?.ipcMode === IpcMode.SHARE_PARENT || values("ipc").includes("host"),
    unconfined: linuxInfo?.seccomp?.unconfined === true || securityOptions(values, "seccomp").some((value) => value !== "builtin"),
    host_cgroups: values("cgroupns").includes("host"),
    sysctls: values("sysctl").some((value) => !isHarmlessSysctl(splitAssignment(value)[0])),
    groups: values("group-add").length > 0,
    named_volumes: mounts.some(({ kind }) => kind === "named"),
    resources: parseDockerBoolean(values("oom-kill-disable").at(-1) ?? "false") === true || Number(values("oom-score-adj").at(-1)) < 0,
    ip_addresses:
      dockerNetworkingOf(container)?.choosesAddress === true ||
      networkInfos.some(({ name, ipAddresses }) => Boolean(name) && ipAddresses.some(({ ipAddress }) => Boolean(ipAddress))),
  };
  const effective = capabilityNames(linuxInfo?.effectiveCapabilities ?? linuxInfo?.capabilityInfo);
  const bounding = [...capabilityNames(linuxInfo?.boundingCapabilities), ...values("cap-add").map(capabilityName)];
  const binds = mounts.filter((mount) => mount.kind === "bind");
  return [
    ...flagRequests(flags),
    ...capabilityRequests(effective, bounding),
    ...deviceRequests(devices),
    ...hostFileRequests(files),
    ...binds.flatMap(({ source: path, isReadOnly }) => (path.startsWith("/") ? [{ kind: "hostPath", path, isReadOnly } as const] : [])),
  ];
}

/** A device needs the privilege `devices` and its path, as a volume would. */
export function deviceRequests(devices: readonly DeviceMapping[]): PrivilegeRequest[] {
  return [
    ...flagRequests({ devices: devices.length > 0 }),
    ...devices.map(({ source: path, access }) => ({ kind: "hostPath", path, isReadOnly: !access.includes("w") }) as const),
  ];
}

/** Lists the requests for files that the agent reads for a task. A relative path is in its sandbox. */
export function hostFileRequests(paths: readonly string[]): PrivilegeRequest[] {
  return paths.flatMap((path) => (path.startsWith("/") ? [{ kind: "hostPath", path, isReadOnly: true } as const] : []));
}

export interface MountRequest {
  readonly source: string;
  readonly target: string;
}

/** Lists everything for which the agent resolves a path: volumes, and the mounts, devices and files in Docker parameters. */
export function mountsRequestedBy(container: ContainerInfo): MountRequest[] {
  const { mounts, devices, files } = pathsIn(container, valuesByName(container.docker?.parameters));
  return [...mounts.map((mount) => ({ source: "", ...mount })), ...devices, ...files.map((source) => ({ source, target: "" }))];
}

type Values = (name: string) => readonly string[];

function valuesByName(parameters: readonly Parameter[] = []): Values {
  const byName = Map.groupBy(parameters, ({ key }) => dockerParameterName(key));
  return (name) => byName.get(name)?.map(({ value = "" }) => value) ?? [];
}

function securityOptions(values: Values, name: string): string[] {
  return values("security-opt")
    .map(splitSecurityOption)
    .flatMap(([option, value]) => (option === name ? [value] : []));
}

/** Skips the parameters that cannot be parsed: the agent rejects the task for them. */
function pathsIn({ volumes }: ContainerInfo, values: Values): { mounts: DockerMount[]; devices: DeviceMapping[]; files: string[] } {
  const bind = (volume: Volume): DockerMount => ({
    kind: "bind",
    source: volumeSource(volume),
    target: volume.containerPath ?? "",
    isReadOnly: volume.mode === VolumeMode.RO,
  });
  const parsed = MOUNT_PARAMETERS.flatMap((name) => values(name).map((value) => parseMountParameter(name, value)));
  return {
    mounts: [...volumes.map(bind), ...parsed.flatMap((mount) => (mount.ok ? [mount.value] : []))],
    devices: values("device").flatMap((value) => parseDeviceParameter(value) ?? []),
    files: [...values("env-file"), ...securityOptions(values, "seccomp").filter((value) => value !== "unconfined" && value !== "builtin")],
  };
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
  if (source?.type === SourceType.SECRET) return "";
  return source?.sandboxPath?.path ?? source?.hostPath?.path ?? hostPath ?? "";
}

/** Returns the values of all Docker parameters with this long name, in their order. */
export function parameterValues(parameters: readonly Parameter[] = [], name: string): string[] {
  return parameters.flatMap(({ key, value = "" }) => (dockerParameterName(key) === name ? [value] : []));
}
