/**
 * Shows the sandboxes of nested containers inside the container that they run in. Each bundle has a directory that is a shared mount in
 * the runtime's mount namespace, and the container sees what is mounted below it later. Nothing is mounted in the host's namespace.
 */
import { lstatSync } from "node:fs";
import { mkdir, readFile, readlink, rmdir, symlink } from "node:fs/promises";
import { basename, join } from "node:path";
import { MesarchError } from "../../../util/base/errors.ts";
import { runProgram, TOOL_TIMEOUT_MS } from "../../../util/programs/run-program.ts";
import type { RunContainer, RunVolume } from "../../../core/interfaces/run-container.ts";
import { quote } from "../monitor/launch-script.ts";
import type { Configuration } from "./configuration.ts";

/** In a bundle. */
const SHARED = "nested";
/** In the directory of a nested run: a link to its mount point. */
const MOUNT_POINT = "mount-point";

/** `hidden` is a directory of the host that the container sees empty. Without that or an image, there is no place for the mount point. */
export async function shareNestedSandboxes(
  bundle: string,
  { root, volumes }: RunContainer,
  hidden: string | undefined,
): Promise<{ readonly volumes: RunVolume[]; readonly lines: string[] }> {
  const parents = root === undefined ? [hidden ?? []].flat() : ["/mnt/mesos", "/dev/mesos"];
  // Inside a volume, the runtime would create the mount point on the host, or fail if the volume is read-only.
  const isFree = (place: string): boolean => !volumes.some(({ target }) => overlap(place, target));
  const target = parents.map((parent) => join(parent, "containers")).find(isFree);
  if (target === undefined) return { volumes: [], lines: [] };
  const source = join(bundle, SHARED);
  await mkdir(source, { recursive: true, mode: 0o755 });
  return {
    volumes: [{ source, target, isReadOnly: true, followsHost: true }],
    lines: [`mount --bind --make-shared ${quote(source)} ${quote(source)}`],
  };
}

function overlap(first: string, second: string): boolean {
  const [a, b] = [join(first, "/"), join(second, "/")];
  return a.startsWith(b) || b.startsWith(a);
}

/** Returns where the container sees this sandbox of a nested run. Returns undefined if it has no such place, as under an older agent. */
export function nestedSandboxPath(bundle: string, { mounts }: Configuration, sandbox: string): string | undefined {
  const shared = mounts.find(({ source }) => source === join(bundle, SHARED));
  return shared && join(shared.destination, basename(sandbox));
}

/** What is mounted below `source` in the mount namespace of the runtime appears below `destination` in the container. */
export interface SharedMounts {
  readonly source: string;
  readonly destination: string;
  readonly runtimePid: string;
}

/** Throws `refused` if the container has no such place. */
export async function sharedMountsOf(bundle: string, { mounts }: Configuration, initPid: number): Promise<SharedMounts> {
  const source = join(bundle, SHARED);
  const destination = mounts.find((mount) => mount.source === source)?.destination;
  if (destination === undefined)
    throw new MesarchError("refused", "nothing can be mounted into this container while it runs", { remedy: "Start a new one." });
  return { source, destination, runtimePid: await parentOf(initPid) };
}

async function parentOf(pid: number): Promise<string> {
  return /^PPid:\t(\d+)$/m.exec(await readFile(`/proc/${pid}/status`, "latin1"))?.[1] ?? "";
}

/** `initPid` is the first process of the container, whose parent is the runtime. */
export async function mountNestedSandbox(bundle: string, initPid: number, sandbox: string, runDirectory: string): Promise<void> {
  const mountPoint = join(bundle, SHARED, basename(sandbox));
  await mkdir(mountPoint);
  await symlink(mountPoint, join(runDirectory, MOUNT_POINT));
  const runtimePid = await parentOf(initPid);
  await runProgram("nsenter", ["--target", runtimePid, "--mount", "mount", "--bind", sandbox, mountPoint], { timeoutMs: TOOL_TIMEOUT_MS });
}

export function hasNestedSandbox(runDirectory: string): boolean {
  return lstatSync(join(runDirectory, MOUNT_POINT), { throwIfNoEntry: false }) !== undefined;
}

/** Removing a mount point detaches what other namespaces have mounted on it. Most runs have none. */
export async function unmountNestedSandbox(runDirectory: string): Promise<void> {
  await readlink(join(runDirectory, MOUNT_POINT))
    .then(rmdir)
    .catch(() => {});
}
