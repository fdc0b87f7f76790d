/**
 * The default executor has no process, so what its ContainerInfo requests is applied to each task of the group. The master authorizes
 * the result, and the agent runs it.
 */
import {
  type ContainerInfo,
  ContainerInfo_Type as ContainerType,
  type LinuxInfo,
  LinuxInfo_IpcMode as IpcMode,
  type Volume,
  Volume_Mode as VolumeMode,
  Volume_Source_SandboxPath_Type as SandboxPathType,
  Volume_Source_Type as SourceType,
} from "../../../wire/gen/mesos/v1/mesos.ts";
import { volumeSource } from "./container-requests.ts";
import { pathComponents } from "./privileges.ts";

const PLAIN: ContainerInfo = { type: ContainerType.MESOS, volumes: [], networkInfos: [] };

/** A field of the task takes precedence over the executor's. Networks are not copied: the tasks join the executor's. */
export function containerInGroup(task: ContainerInfo | undefined, executor: ContainerInfo | undefined): ContainerInfo | undefined {
  const linuxInfo = linuxInfoInGroup(task, executor);
  const hostname = task?.hostname ?? executor?.hostname;
  const volumes = volumesInGroup(task?.volumes ?? [], executor?.volumes ?? []);
  const rlimits = [executor, task].flatMap((info) => info?.rlimitInfo?.rlimits ?? []);
  const rlimitInfo = rlimits.length === 0 ? task?.rlimitInfo : { rlimits: [...new Map(rlimits.map((limit) => [limit.type, limit])).values()] };
  const isPlain = task === undefined && [linuxInfo, hostname, rlimitInfo].every((field) => field === undefined) && volumes.length === 0;
  return isPlain ? undefined : { ...(task ?? PLAIN), linuxInfo, hostname, volumes, rlimitInfo };
}

/** Whether the task uses the IPC namespace and `/dev/shm` of its group. The parent that SHARE_PARENT names is the executor. */
export function sharesGroupIpc(task: ContainerInfo | undefined, executor: ContainerInfo | undefined): boolean {
  const [own, parent] = [task?.linuxInfo?.ipcMode, executor?.linuxInfo?.ipcMode];
  return own === undefined ? parent === IpcMode.PRIVATE : own === IpcMode.SHARE_PARENT && parent !== IpcMode.SHARE_PARENT;
}

function linuxInfoInGroup(task: ContainerInfo | undefined, executor: ContainerInfo | undefined): LinuxInfo | undefined {
  const [own, parent] = [task?.linuxInfo, executor?.linuxInfo];
  const hasCapabilities = (own?.capabilityInfo ?? own?.effectiveCapabilities ?? own?.boundingCapabilities) !== undefined;
  const { capabilityInfo, effectiveCapabilities, boundingCapabilities } = (hasCapabilities ? own : parent) ?? {};
  // A plain process has the host's IPC namespace already.
  const inheritedMode = task === undefined ? undefined : parent?.ipcMode;
  const ipcMode = sharesGroupIpc(task, executor) ? IpcMode.PRIVATE : (own?.ipcMode ?? inheritedMode);
  const merged = { capabilityInfo, effectiveCapabilities, boundingCapabilities, seccomp: own?.seccomp ?? parent?.seccomp, ipcMode };
  return Object.values(merged).every((field) => field === undefined) ? own : { ...own, ...merged };
}

function volumesInGroup(own: readonly Volume[], ofExecutor: readonly Volume[]): Volume[] {
  if (ofExecutor.length === 0) return [...own];
  const inherited = new Map(ofExecutor.map((volume) => [normalized(volume.containerPath), withSource(volume, volumeSource(volume))]));
  const targets = new Set(own.map(({ containerPath }) => normalized(containerPath)));
  const others = [...inherited].flatMap(([target, volume]) => (targets.has(target) ? [] : [volume]));
  return [...others, ...own.map((volume) => throughExecutor(volume, inherited))];
}

/** Paths deeper than this are not matched against the executor's volumes, which keeps the cost linear. */
const MAX_DEPTH = 16;

/** A path in the executor's sandbox may lie in one of the executor's volumes, which are mounted nowhere but in the tasks. */
function throughExecutor(volume: Volume, ofExecutor: ReadonlyMap<string, Volume>): Volume {
  if (volume.source?.sandboxPath?.type !== SandboxPathType.PARENT) return volume;
  const components = pathComponents(volumeSource(volume));
  for (let depth = Math.min(components.length, MAX_DEPTH); depth > 0; depth -= 1) {
    const mounted = ofExecutor.get(components.slice(0, depth).join("/"));
    if (mounted === undefined) continue;
    const mode = mounted.mode === VolumeMode.RO ? VolumeMode.RO : volume.mode;
    const [base, rest] = [volumeSource(mounted), components.slice(depth)];
    // A secret or an image has no path, and can only be mounted whole.
    if (base === "" && rest.length > 0) return volume;
    return { ...withSource(mounted, [base, ...rest].join("/")), containerPath: volume.containerPath, mode };
  }
  return volume;
}

/** A relative path of the executor is below the executor's sandbox, not the task's. */
function withSource(volume: Volume, path: string): Volume {
  if (path === "") return volume;
  const source = path.startsWith("/")
    ? { type: SourceType.HOST_PATH, hostPath: { ...volume.source?.hostPath, path } }
    : { type: SourceType.SANDBOX_PATH, sandboxPath: { type: SandboxPathType.PARENT, path } };
  return { containerPath: volume.containerPath, mode: volume.mode, source };
}

function normalized(path = ""): string {
  return `${path.startsWith("/") ? "/" : ""}${pathComponents(path).join("/")}`;
}
