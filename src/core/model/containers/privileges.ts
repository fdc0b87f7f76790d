/**
 * The host privileges that a task can request beyond the rights of its user, and whether a grant covers them. The master checks the
 * task as it was submitted, and the agent checks the container that it is about to start.
 */
import { printable } from "../../../util/base/printable.ts";
import type { HostPathGrant, RunGrant } from "../../../wire/gen/mesarch/v1/registry.ts";
import { CapabilityInfo_Capability as Capability } from "../../../wire/gen/mesos/v1/mesos.ts";

/** The privileges that take no argument, by their names in `--task-privileges`. Each text completes the phrase "may not". */
export const PRIVILEGES = {
  privileged: "run a privileged container",
  host_pid: "share the host's PID namespace",
  host_ipc: "share the host's IPC namespace",
  host_cgroups: "share the host's cgroup namespace",
  unconfined: "disable the seccomp filter or replace it",
  devices: "use a device of the host",
  sysctls: "set a kernel parameter that can affect other tasks",
  groups: "add a supplementary group",
  named_volumes: "use a named volume, which all tasks of a host share",
  resources: "use Docker parameters to exceed its allocated resources or the agent's limits",
  rlimits: "raise a hard resource limit above the agent's",
  ip_addresses: "choose the IP address of a container",
  setuid: "gain privileges through setuid programs",
} as const;

export type Privilege = keyof typeof PRIVILEGES;

export interface HostPathRequest {
  readonly kind: "hostPath";
  readonly path: string;
  readonly isReadOnly: boolean;
}

export type PrivilegeRequest = { readonly kind: Privilege } | { readonly kind: "capability"; readonly name: string } | HostPathRequest;

/** The default bounding set of a container. A user other than root holds none of these unless they are requested as effective. */
export const DEFAULT_CAPABILITIES: readonly string[] = [
  "AUDIT_WRITE",
  "CHOWN",
  "DAC_OVERRIDE",
  "FOWNER",
  "FSETID",
  "KILL",
  "MKNOD",
  "NET_BIND_SERVICE",
  "NET_RAW",
  "SETFCAP",
  "SETGID",
  "SETPCAP",
  "SETUID",
  "SYS_CHROOT",
].map(capabilityName);

/** Returns the kernel's name of a capability: `net_admin` becomes `CAP_NET_ADMIN`. */
export function capabilityName(name: string): string {
  return `CAP_${name.toUpperCase().replace(/^CAP_/, "")}`;
}

/** CAP_ALL stands for every capability. */
export function isKnownCapability(name: string): boolean {
  const bare = name.slice("CAP_".length);
  return bare === "ALL" || (Object.hasOwn(Capability, bare) && Capability[bare as keyof typeof Capability] > Capability.UNKNOWN);
}

/** Every effective capability needs a grant. A capability in the bounding set needs one unless it is there by default. */
export function capabilityRequests(effective: readonly string[], bounding: readonly string[]): PrivilegeRequest[] {
  const names = new Set([...effective, ...bounding.filter((name) => !DEFAULT_CAPABILITIES.includes(name))]);
  return [...names].map((name) => ({ kind: "capability", name }));
}

/** The privileges in a grant, without its users. */
export type Privileges = Pick<RunGrant, "privileges" | "capabilities" | "hostPaths">;

export function isGranted(granted: Privileges, request: PrivilegeRequest): boolean {
  if (request.kind === "hostPath") return coveringHostPath(granted, request) !== undefined;
  if (request.kind === "capability") return granted.capabilities.some((name) => name === request.name || name === "CAP_ALL");
  return granted.privileges.includes(request.kind);
}

/** Reports whether the processes of a run must have the `no_new_privs` flag. A run without a grant is unrestricted. */
export function needsNoNewPrivileges(grant: Privileges | undefined): boolean {
  return grant !== undefined && !isGranted(grant, { kind: "setuid" });
}

/** Returns the first granted path that contains the requested one in the requested mode. Only the agent can check symbolic links. */
export function coveringHostPath({ hostPaths }: Privileges, { path, isReadOnly }: HostPathRequest): HostPathGrant | undefined {
  const components = pathComponents(path);
  if (components.includes("..")) return undefined;
  const directory = `/${[...components, ""].join("/")}`;
  return hostPaths.find((granted) => (isReadOnly || !granted.readOnly) && directory.startsWith(granted.path === "/" ? "/" : `${granted.path}/`));
}

/** Splits a path, and drops empty components and ".". */
export function pathComponents(path: string): string[] {
  return path.split("/").filter((component) => component !== "" && component !== ".");
}

/** Completes the phrase "may not". */
export function describeRequest(request: PrivilegeRequest): string {
  const shown = (text: string): string => printable(text.slice(0, 200));
  if (request.kind === "hostPath") return `mount the host path ${shown(request.path)}${request.isReadOnly ? "" : " for writing"}`;
  return request.kind === "capability" ? `use the capability ${shown(request.name)}` : PRIVILEGES[request.kind];
}
