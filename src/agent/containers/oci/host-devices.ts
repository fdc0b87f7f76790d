/** Finds the device nodes of the host that a container gets: all of them if it is privileged, and those that it names. */
import type { Stats } from "node:fs";
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { MesarchError } from "../../../util/base/errors.ts";
import { fileTrouble } from "../../../util/base/file-errors.ts";
import type { DeviceMapping } from "../../../core/model/containers/docker-mounts.ts";
import type { RunContainer } from "../../../core/interfaces/run-container.ts";
import type { RunGrant } from "../../../wire/gen/mesarch/v1/registry.ts";
import { onHostPath } from "../../util/host-paths.ts";
import type { Device } from "../host/gpus.ts";
import type { ContainerUser } from "./configuration.ts";
import { openHostPath } from "./volume-sources.ts";

/** A node in a container, with the owner and permissions that it has on the host. */
export interface DeviceNode {
  readonly path: string;
  readonly type: "b" | "c";
  readonly major: number;
  readonly minor: number;
  readonly fileMode: number;
  readonly uid: number;
  readonly gid: number;
  /** Any of r, w and m. */
  readonly access: string;
}

/** A container has its own of these. Users can write to some of them, so they must not be searched either. */
const NOT_SHARED = new Set(["console", "fd", "hugepages", "mqueue", "ptmx", "pts", "shm", ".lxc", ".lxd-mounts", ".udev"]);
/** Bounds the search of a directory that a task names. */
const MAX_ENTRIES = 65_536;

export interface DeviceRequester {
  readonly user: ContainerUser;
  readonly grant: RunGrant | undefined;
  /** The GPUs that are not allocated to this run. */
  readonly withheld: readonly Device[];
}

/** Rejects with `invalid` for a path without devices, and with `refused` for a withheld GPU. */
export async function findDeviceNodes(container: RunContainer, requester: DeviceRequester): Promise<DeviceNode[]> {
  const { isPrivileged, devices = [], deviceRules = [] } = container;
  // A control group cannot deny one device out of a range that it allows.
  const covered = requester.withheld.find((gpu) =>
    deviceRules.some(({ type, major = gpu.major, minor = gpu.minor }) => type === "c" && major === gpu.major && minor === gpu.minor),
  );
  if (covered !== undefined) throw notAllocated(`/dev/${covered.name}`);
  const isWithheld = ({ type, major, minor }: DeviceNode): boolean =>
    type === "c" && requester.withheld.some((gpu) => gpu.major === major && gpu.minor === minor);
  const all = isPrivileged === true ? await nodesBelow({ source: "/dev", target: "/dev", access: "rwm" }, { entries: MAX_ENTRIES }) : [];
  const nodes = new Map(all.filter((node) => !isWithheld(node)).map((node) => [node.path, node]));
  const budget = { entries: MAX_ENTRIES };
  for (const mapping of devices) {
    const found = await onHostPath(mapping.source, () => nodesAt(mapping, requester, budget));
    if (found.length === 0) throw new MesarchError("invalid", `${JSON.stringify(mapping.source)} is not a device, and contains none`);
    if (found.some(isWithheld)) throw notAllocated(mapping.source);
    for (const node of found) nodes.set(node.path, node);
  }
  return [...nodes.values()];
}

function notAllocated(path: string): MesarchError {
  return new MesarchError("refused", `device ${JSON.stringify(path)} is a GPU that is not allocated to this task`, {
    remedy: "Request gpus as a resource: the task then gets its devices without a parameter.",
  });
}

async function nodesAt(mapping: DeviceMapping, { user, grant }: DeviceRequester, budget: { entries: number }): Promise<DeviceNode[]> {
  const { source, target, access } = mapping;
  if (grant !== undefined) {
    await using found = await openHostPath({ source, target, isReadOnly: !access.includes("w") }, user, grant);
    const stats = await found.stat();
    if (!stats.isDirectory()) return nodeOf(stats, mapping);
    throw new MesarchError("refused", `this framework may not use the directory ${JSON.stringify(source)} as a device`, {
      remedy: "Name each device in a parameter of its own.",
    });
  }
  const stats = await stat(source).catch((cause: unknown) => {
    throw new MesarchError("invalid", `device ${JSON.stringify(source)}: ${fileTrouble(cause)}`, { cause });
  });
  return stats.isDirectory() ? nodesBelow(mapping, budget) : nodeOf(stats, mapping);
}

/** Skips what disappears meanwhile, and symbolic links. */
async function nodesBelow({ source, target, access }: DeviceMapping, budget: { entries: number }): Promise<DeviceNode[]> {
  const nodes: DeviceNode[] = [];
  for (const entry of await readdir(source, { withFileTypes: true }).catch(() => [])) {
    budget.entries -= 1;
    if (budget.entries < 0) throw new MesarchError("invalid", `more than ${MAX_ENTRIES} files would have to be searched for devices`);
    if (source === "/dev" && NOT_SHARED.has(entry.name)) continue;
    const mapping = { source: join(source, entry.name), target: join(target, entry.name), access };
    if (entry.isDirectory()) nodes.push(...(await nodesBelow(mapping, budget)));
    const stats = entry.isBlockDevice() || entry.isCharacterDevice() ? await stat(mapping.source).catch(() => undefined) : undefined;
    if (stats !== undefined) nodes.push(...nodeOf(stats, mapping));
  }
  return nodes;
}

function nodeOf(stats: Stats, { target, access }: DeviceMapping): DeviceNode[] {
  if (!stats.isBlockDevice() && !stats.isCharacterDevice()) return [];
  const { rdev, mode, uid, gid } = stats;
  // The layout of makedev(3).
  const [major, minor] = [(rdev >> 8) & 0xfff, (rdev & 0xff) | ((rdev >> 12) & 0xfff00)];
  return [{ path: join(target), type: stats.isBlockDevice() ? "b" : "c", major, minor, fileMode: mode & 0o777, uid, gid, access }];
}
