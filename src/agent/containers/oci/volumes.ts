/** Prepares the volumes of a container. Otherwise the runtime would create any missing paths as root. */
import { chmod, chown, lstat } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { MesarchError } from "../../../util/base/errors.ts";
import { fileTrouble } from "../../../util/base/file-errors.ts";
import { makeDirectory } from "../../../util/files/make-directory.ts";
import { replaceFile } from "../../../util/files/replace-file.ts";
import { onHostPath } from "../../util/host-paths.ts";
import { isPresent } from "../../util/is-present.ts";
import { pathComponents } from "../../../core/model/containers/privileges.ts";
import type { RunContainer, RunVolume } from "../../../core/interfaces/run-container.ts";
import type { RunGrant } from "../../../wire/gen/mesarch/v1/registry.ts";
import { quote } from "../monitor/launch-script.ts";
import type { ContainerUser } from "./configuration.ts";
import { VOLUME_FUNCTIONS } from "./docker-volumes.ts";
import { mountLine, mountLineForNewOwners } from "./mount-line.ts";
import { nestedVolumesOf } from "./nested-mounts.ts";
import { checkPathInVolume, openInSandbox, orFail, stageVolume } from "./volume-sources.ts";

/** Returns the volumes, after creating their sources where required. Rejects with a system error, or `invalid`. */
export async function prepareVolumes(container: RunContainer, sandbox: string, user: ContainerUser): Promise<RunVolume[]> {
  const { volumes } = container;
  await checkTargets(container, sandbox, user);
  return Promise.all(
    volumes.map(async (volume) => {
      const { source, within = sandbox, isMade } = volume;
      if (volume.isShared === true) return volume;
      if (!source.startsWith("/")) return { ...volume, source: await makeWithin(within, source, user) };
      if (isMade === true) await onHostPath(source, () => makeOnHost(source));
      return volume;
    }),
  );
}

/** Like `prepareVolumes`. The shell commands mount each source that a link could replace below `directory`, and its volume refers to that mount. */
export async function stageReplaceableVolumes(
  container: RunContainer,
  sandbox: string,
  user: ContainerUser,
  directory: string,
): Promise<{ volumes: RunVolume[]; lines: string[] }> {
  const volumes = await prepareVolumes(container, sandbox, user);
  const lines: string[] = [];
  for (const [at, volume] of container.volumes.entries()) {
    // Another task or a copy of the image's files can change a relative path before the runtime mounts it.
    const isBelowTop = container.root !== undefined && !volume.source.startsWith("/") && pathComponents(volume.source).length > 0;
    if (volume.isShared !== true && !isBelowTop) continue;
    volumes[at] = { ...volume, source: join(directory, String(at)) };
    lines.push(...(await stageVolume(volume, sandbox, user, undefined, volumes[at].source)));
  }
  return { volumes, lines };
}

/** Like `prepareVolumes`, for a restricted run. The shell commands mount each source below `directory`, and the volumes refer to those mounts. */
export async function stageVolumes(
  container: RunContainer,
  { sandbox, grant }: { readonly sandbox: string; readonly grant: RunGrant },
  user: ContainerUser,
  directory: string,
): Promise<{ volumes: RunVolume[]; lines: string[] }> {
  await checkTargets(container, sandbox, user);
  if (container.root !== undefined) await checkPathsInVolumes(container, user, grant);
  const volumes = container.volumes.map((volume, at) => ({ ...volume, source: join(directory, String(at)) }));
  const lines: string[] = [];
  for (const [at, volume] of container.volumes.entries()) lines.push(...(await stageVolume(volume, sandbox, user, grant, volumes[at]!.source)));
  return { volumes, lines };
}

async function checkPathsInVolumes(container: RunContainer, user: ContainerUser, grant: RunGrant): Promise<void> {
  const { sandbox, workingDirectory, images = [], secrets = [], tmpfs = [], namedVolumes = [], devices = [] } = container;
  const volumes = container.volumes.map((volume) => ({ ...volume, target: resolve(sandbox, volume.target) }));
  const mounts = [...images, ...secrets, ...tmpfs, ...namedVolumes, ...devices, ...volumes];
  const paths = [workingDirectory, ...mounts.map(({ target }) => target), ...nestedVolumesOf(container)];
  for (const path of paths) await checkPathInVolume(resolve(sandbox, path), volumes, user, grant);
}

/** Returns the path of a file below the sandbox, which becomes a directory of the user if it is missing. */
async function makeWithin(sandbox: string, path: string, user: ContainerUser): Promise<string> {
  await (await openInSandbox(sandbox, path, user)).close();
  return join(sandbox, ...pathComponents(path));
}

async function checkTargets({ root, volumes, images = [], secrets = [] }: RunContainer, sandbox: string, user: ContainerUser): Promise<void> {
  if (root === undefined) for (const { target } of [...images, ...secrets, ...volumes]) await checkTarget(target, sandbox, user);
}

/**
 * Prepares image volumes. The shell commands mount the images below `directory`, and the volumes refer to those mounts. The runtime
 * cannot mount them itself, because the layer paths of an image may be too long for it.
 */
export async function prepareImageVolumes(
  { images = [], mountAccess = [] }: RunContainer,
  directory: string,
): Promise<{ volumes: RunVolume[]; lines: string[] }> {
  const volumes = images.map(({ target, isReadOnly }, at) => ({ source: join(directory, String(at)), target, isReadOnly }));
  for (const { source } of volumes) await makeDirectory(source, 0o700);
  const adapted = new Set(mountAccess.map(({ path }) => path));
  const lines = images.flatMap(({ mounts, target }, at) =>
    mounts.map((mount) => (adapted.has(target) ? mountLineForNewOwners : mountLine)(mount, volumes[at]!.source)),
  );
  if (images.some(({ path }) => path !== undefined)) lines.push(VOLUME_FUNCTIONS);
  for (const [at, { path, target }] of images.entries()) {
    if (path === undefined) continue;
    const volume = volumes[at]!;
    const part = `${volume.source}.part`;
    const isThere = orFail('[ -d "$found" ] || [ -f "$found" ]', `volume ${target}: its image has no file or directory ${path}`);
    const mountPoint = `if [ -d "$found" ]; then mkdir -p ${quote(part)}; else : > ${quote(part)}; fi`;
    lines.push(`in_root ${quote(volume.source)} ${quote(path)}`, isThere, mountPoint, `mount --bind "$found" ${quote(part)}`);
    volume.source = part;
  }
  return { volumes, lines };
}

/**
 * Prepares secrets that are mounted as files. The shell commands move them into a ramfs private to this run, which is never swapped out.
 * Storing them on disk until then is acceptable, because the journal on the same disk also contains them.
 * The files of a restricted run always belong to its user.
 */
export async function prepareSecretVolumes(
  { secrets = [], fileAccess = [] }: RunContainer,
  bundle: string,
  { uid, gid }: ContainerUser,
  grant: RunGrant | undefined,
): Promise<{ volumes: RunVolume[]; lines: string[] }> {
  if (secrets.length === 0) return { volumes: [], lines: [] };
  const [staging, memory] = [join(bundle, "secrets"), join(bundle, "memory")];
  for (const directory of [staging, memory]) await makeDirectory(directory, 0o700);
  const accessByPath = new Map(fileAccess.map((access) => [access.path, access]));
  for (const [at, { target, data, isReadOnly }] of secrets.entries()) {
    const file = join(staging, String(at));
    await replaceFile(file, data, { mode: isReadOnly ? 0o400 : 0o600 });
    const access = accessByPath.get(target);
    const owner = grant === undefined ? access : undefined;
    await chown(file, owner?.uid ?? uid, owner?.gid ?? gid);
    if (access !== undefined) await chmod(file, access.mode);
  }
  return {
    volumes: secrets.map(({ target, isReadOnly }, at) => ({ source: join(memory, String(at)), target, isReadOnly })),
    lines: [`mount -t ramfs -o mode=700 secrets ${quote(memory)}`, `mv ${quote(staging)}/* ${quote(memory)}`],
  };
}

async function makeOnHost(source: string): Promise<void> {
  if (!(await isPresent(source))) await makeDirectory(source, 0o755).catch((cause: unknown) => refuse(source, cause));
}

/** Throws `refused`, because a path that a task requests and that cannot be created does not indicate an unhealthy host. */
function refuse(source: string, cause: unknown): never {
  throw new MesarchError("refused", `volume ${JSON.stringify(source)} cannot be created on the host: ${fileTrouble(cause)}`, { cause });
}

/** Checks a mount point of a container that uses the host's root. A path created there would persist and affect other processes. */
async function checkTarget(target: string, sandbox: string, user: ContainerUser): Promise<void> {
  const isOnHost = target.startsWith("/");
  if (isOnHost && (await onHostPath(target, () => isPresent(target)))) return;
  if (isOnHost) {
    throw new MesarchError(
      "invalid",
      `volume ${JSON.stringify(target)}: the mount point does not exist on the host, whose file system a task without an image uses`,
      {
        remedy: "Create it on the host, use a path inside the task's sandbox, or use an image.",
      },
    );
  }
  const mountPoint = join(await makeWithin(sandbox, dirname(target), user), basename(target));
  const found = await lstat(mountPoint).catch(() => undefined);
  if (found?.isSymbolicLink() === true) throw new MesarchError("invalid", `volume ${JSON.stringify(target)} is a symbolic link`);
}
