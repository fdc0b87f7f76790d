/**
 * Mount points of a restricted container without an image. Its root is the host's, and the runtime creates a missing mount point as root
 * and through symbolic links. So the task must not be able to change the path to any of them while the runtime mounts.
 */
import type { Stats } from "node:fs";
import { realpath } from "node:fs/promises";
import { dirname, join } from "node:path";
import { MesarchError } from "../../../util/base/errors.ts";
import { SYSTEM_PATH } from "../../../util/programs/environment.ts";
import { onHostPath } from "../../util/host-paths.ts";
import { walkPath } from "../../util/path-walk.ts";
import { pathComponents } from "../../../core/model/containers/privileges.ts";
import type { RunVolume } from "../../../core/interfaces/run-container.ts";
import { quote } from "../monitor/launch-script.ts";
import type { ContainerUser, Hook } from "./configuration.ts";
import { orFail, rejectVolume } from "./volume-sources.ts";

export interface ProtectedMountPoints {
  /** With absolute targets that contain no symbolic link. */
  readonly volumes: RunVolume[];
  /** Shell commands that give root the directories that lead to the mount points in the sandbox. */
  readonly lines: string[];
  /** Returns those directories to the user once the runtime has mounted everything. */
  readonly hook?: Hook;
}

const [WRITABLE_BY_OTHERS, STICKY] = [0o022, 0o1000];

/** Rejects with `invalid` for a mount point that cannot be protected. */
export async function protectMountPoints(given: readonly RunVolume[], sandbox: string, user: ContainerUser): Promise<ProtectedMountPoints> {
  const home = await realpath(sandbox);
  const volumes: RunVolume[] = [];
  const inSandbox: string[] = [];
  const targets = new Set<string>();
  for (const volume of given) {
    const isOnHost = volume.target.startsWith("/");
    const target = isOnHost
      ? await onHostPath(volume.target, () => hostMountPoint(volume.target, user))
      : join(home, ...pathComponents(volume.target));
    // The container has its sandbox at the given path, and may not see a link that leads from there to `home`.
    volumes.push({ ...volume, target: isOnHost ? target : join(sandbox, ...pathComponents(volume.target)) });
    targets.add(target);
    if (!isOnHost) inSandbox.push(target);
  }
  const nested = [home, ...targets].find((path) => ancestorsOf(path).some((ancestor) => targets.has(ancestor)));
  if (nested !== undefined) throw unprotected(nested === home ? "the sandbox" : nested, "is inside another volume");
  if (inSandbox.length === 0) return { volumes, lines: [] };

  const directories = [...new Set(inSandbox.flatMap(ancestorsOf).filter((path) => path.length >= home.length))];
  const isNoLink = (path: string): string => orFail(`[ ! -L ${quote(path)} ]`, `${path} is a symbolic link`);
  // From the top down: once root owns a directory, the task cannot replace its entries.
  const lock = (path: string): string => `${isNoLink(path)} && [ -d ${quote(path)} ] && chown 0:0 ${quote(path)} && chmod go-w ${quote(path)}`;
  const args = ["sh", "-c", 'exec chown -h "$@"', "sh", `${user.uid}:${user.gid}`, ...directories.toReversed()];
  return {
    volumes,
    lines: [...directories.map(lock), ...inSandbox.map(isNoLink)],
    ...(directories.length > 0 && { hook: { path: "/bin/sh", args, env: [`PATH=${SYSTEM_PATH}`] } }),
  };
}

async function hostMountPoint(target: string, user: ContainerUser): Promise<string> {
  const inspect = (component: Stats, parent: Stats): void => {
    const isFixed = (parent.mode & WRITABLE_BY_OTHERS) === 0 || ((parent.mode & STICKY) !== 0 && component.uid === 0);
    if (parent.uid !== 0 || !isFixed) throw unprotected(target, "can be replaced by a user other than root");
  };
  try {
    const real = await realpath(target);
    await (await walkPath("/", pathComponents(real), { as: user, inspect })).close();
    return real;
  } catch (error) {
    return rejectVolume(target, error);
  }
}

/** From the root down, without the path itself. */
function ancestorsOf(path: string): string[] {
  const ancestors: string[] = [];
  for (let current = path; current !== "/"; current = dirname(current)) ancestors.push(dirname(current));
  return ancestors.reverse();
}

function unprotected(path: string, reason: string): MesarchError {
  return new MesarchError("invalid", `a volume of a task without an image cannot be mounted, because ${path} ${reason}`, {
    remedy: "Mount each volume at its own path inside the sandbox, or use an image.",
  });
}
