/** Holds a container to the grant of its run (6.10). It checks what the runtime is about to get, however the task expressed it. */
import { join } from "node:path";
import { MesarchError } from "../../../util/base/errors.ts";
import { deviceRequests, flagRequests, hostFileRequests } from "../../../core/model/containers/container-requests.ts";
import {
  capabilityRequests,
  describeRequest,
  isGranted,
  needsNoNewPrivileges,
  type PrivilegeRequest,
} from "../../../core/model/containers/privileges.ts";
import { isHarmlessSysctl } from "../../../core/model/containers/sysctls.ts";
import type { RunLimits } from "../../../core/interfaces/containers.ts";
import type { RootMount, RunContainer, RunVolume } from "../../../core/interfaces/run-container.ts";
import type { RunGrant } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { ContainerInputs, Isolator } from "./configuration.ts";
import { exceedsAllocation } from "./resource-overrides.ts";

/** The limits of a run: its allocation, and those that the agent sets for every run. */
export interface Allowance extends Pick<ContainerInputs, "maxProcesses" | "swaps"> {
  readonly limits?: RunLimits | undefined;
}

/** Throws `refused` for the first request that the grant does not cover. `hardLimits` are the agent's own, by their kernel names. */
export function checkGrant(container: RunContainer, grant: RunGrant, hardLimits: ReadonlyMap<string, number>, allowance: Allowance = {}): void {
  const { capabilities, addedCapabilities = [], rlimits = [], volumes, devices = [], environmentFiles = [], seccompProfile, resources } = container;
  const requests: PrivilegeRequest[] = [
    ...flagRequests({
      privileged: container.isPrivileged === true || container.unmasksPaths === true || container.deviceRules !== undefined,
      host_pid: container.sharesProcesses,
      host_ipc: container.sharesMemory,
      host_cgroups: container.cgroupNamespace === "host",
      unconfined: container.filtersCalls === false || seccompProfile !== undefined,
      rlimits: rlimits.some(({ type, hard }) => !(hard <= (hardLimits.get(type) ?? 0))),
      sysctls: container.sysctls?.some(({ name }) => !isHarmlessSysctl(name)),
      groups: container.addedGroups !== undefined,
      named_volumes: container.namedVolumes !== undefined,
      resources: resources && exceedsAllocation(resources, allowance.limits ?? {}, allowance),
    }),
    ...deviceRequests(devices),
    ...hostFileRequests([...environmentFiles, seccompProfile ?? ""]),
    ...capabilityRequests(capabilities?.effective ?? [], [...(capabilities?.bounding ?? []), ...addedCapabilities]),
    ...volumes.flatMap(({ source: path, isReadOnly }) => (path.startsWith("/") ? [{ kind: "hostPath", path, isReadOnly } as const] : [])),
  ];
  const excess = requests.find((request) => !isGranted(grant, request));
  if (excess === undefined) return;
  throw new MesarchError("refused", `this framework may not ${describeRequest(excess)}`, {
    remedy: "An operator can allow it with --task-privileges on the masters.",
  });
}

/** The runtime opens and creates these files as root after it has mounted the volumes, and follows symbolic links there. */
const RUNTIME_PATHS = /^\/(?:dev\/(?:console|null|ptmx|pts)\/.*|dev\/|proc\/.*)?$/s;

/** Throws `refused` for a volume that would let the task choose the files that the runtime works on. */
export function checkMountPoints(volumes: readonly Pick<RunVolume, "target">[], grant: RunGrant): void {
  const covering = volumes.find(({ target }) => RUNTIME_PATHS.test(join(target, "/")));
  if (covering === undefined || isGranted(grant, { kind: "privileged" })) return;
  throw new MesarchError("refused", `this framework may not mount a volume at ${JSON.stringify(covering.target)}, which the runtime uses`, {
    remedy: "Choose another container path.",
  });
}

/** A device node in an image could be opened from the host through /proc/PID/root, where no device cgroup applies. */
export function withoutImageDevices({ root, images, ...container }: RunContainer): RunContainer {
  const nodev = (mounts: readonly RootMount[]): RootMount[] => mounts.map((mount) => ({ ...mount, options: [...mount.options, "nodev"] }));
  return {
    ...container,
    ...(root && { root: { ...root, mounts: nodev(root.mounts) } }),
    ...(images && { images: images.map((image) => ({ ...image, mounts: nodev(image.mounts) })) }),
  };
}

/** Closes the ways by which the files of an image or a volume could give a restricted process more than its user has. */
export const restriction: Isolator = ({ process, root, mounts }, { spec: { grant }, container, user, rootDirectory }) => {
  if (grant === undefined) return;
  process.noNewPrivileges ||= needsNoNewPrivileges(grant);
  // runc matches these ids against the group *names* in the container's /etc/group, where a group named "100" can have gid 0.
  const hasOwnGroupFile = container.root !== undefined || container.volumes.some(({ target }) => /^\/etc(?:\/group)?$/.test(target));
  if (hasOwnGroupFile) process.user = { uid: user.uid, gid: user.gid, umask: process.user.umask };
  const sources = new Set<string | undefined>(container.volumes.map(({ source }) => source));
  // runc drops nodev when it makes a mount read-only, and leaves the mounts below it writable unless it gets rro.
  // That option needs Linux 5.12, and only a path of the host can have mounts below it.
  const readOnly = grant.hostPaths.length > 0 ? ["nodev", "rro"] : ["nodev"];
  for (const { type, source, options } of mounts) {
    if (type === "bind" && options?.includes("ro") === true && sources.has(source)) options.push(...readOnly);
  }
  if (!root.readonly) return;
  root.readonly = false;
  mounts.push({ destination: "/", type: "bind", source: rootDirectory, options: ["bind", "remount", "ro", "nodev"] });
};
