/** Reads the files that Docker parameters name. A relative path is in the sandbox, where `docker run` starts under Mesos. */
import { constants } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { MesarchError } from "../../../util/base/errors.ts";
import { fileTrouble } from "../../../util/base/file-errors.ts";
import { splitAssignment } from "../../../core/model/containers/docker-values.ts";
import { O_PATH, descriptorPath } from "../../../util/files/open-path.ts";
import { onHostPath } from "../../util/host-paths.ts";
import { ACCESS, requireAccess, walkPath } from "../../util/path-walk.ts";
import { pathComponents } from "../../../core/model/containers/privileges.ts";
import type { RunSpec } from "../../../core/interfaces/containers.ts";
import type { ContainerUser } from "./configuration.ts";
import { parseSeccompProfile, type SeccompProfile } from "./seccomp-profile.ts";
import { openHostPath } from "./volume-sources.ts";

/** The limit for a profile, and for all environment files together. Each is parsed in one step. */
const MAX_BYTES = 256 * 1024;

/** Returns the environment of the run with the variables of its files. Rejects with `invalid`. */
export async function withEnvironmentFiles(spec: RunSpec, user: ContainerUser): Promise<RunSpec["environment"]> {
  const { environmentFiles = [], taskVariables } = spec.container!;
  if (environmentFiles.length === 0) return spec.environment;
  const [variables, fixed] = [new Map(Object.entries(spec.environment)), new Set(taskVariables)];
  let bytesLeft = MAX_BYTES;
  for (const path of environmentFiles) {
    const content = await onHostPath(path, () => readParameterFile("env-file", path, spec, user, bytesLeft));
    bytesLeft -= content.length;
    for (const [at, line] of new TextDecoder().decode(content).split(/\r?\n/).entries()) {
      const [name, value] = splitAssignment(line.trimStart());
      if (name.startsWith("#") || line.trim() === "") continue;
      // The message becomes the task's status, and the line may be secret.
      if (!/^\S+$/.test(name) || line.includes("\0"))
        throw new MesarchError("invalid", `env-file ${JSON.stringify(path)}: line ${at + 1} is not NAME=VALUE`);
      if (value !== undefined && !fixed.has(name)) variables.set(name, value);
    }
  }
  return Object.fromEntries(variables);
}

/** Returns the seccomp profile that the run names, if it names one. Rejects with `invalid`. */
export async function readOwnSeccompProfile(spec: RunSpec, user: ContainerUser): Promise<SeccompProfile | undefined> {
  const path = spec.container!.seccompProfile;
  if (path === undefined) return undefined;
  const content = await onHostPath(path, () => readParameterFile("seccomp profile", path, spec, user, MAX_BYTES));
  const profile = parseSeccompProfile(content.toString("utf8"));
  if (profile.ok) return profile.value;
  throw new MesarchError("invalid", `seccomp profile ${JSON.stringify(path)}: ${profile.error}`);
}

async function readParameterFile(what: string, path: string, spec: RunSpec, user: ContainerUser, maxBytes: number): Promise<Buffer> {
  const reject = (reason: string, cause?: unknown): MesarchError =>
    new MesarchError("invalid", `${what} ${JSON.stringify(path)}: ${reason}`, { cause });
  try {
    await using found = await find(path, spec, user);
    const stats = await found.stat();
    if (spec.grant !== undefined) requireAccess(stats, user, ACCESS.read);
    if (!stats.isFile()) throw reject("it is not a regular file");
    if (stats.size > maxBytes) throw reject(`the limit of ${MAX_BYTES} bytes is exceeded`);
    await using file = await open(descriptorPath(found, path), constants.O_RDONLY | constants.O_NONBLOCK);
    const { buffer, bytesRead } = await file.read(Buffer.alloc(stats.size), 0, stats.size, 0);
    return buffer.subarray(0, bytesRead);
  } catch (error) {
    throw error instanceof MesarchError ? error : reject(fileTrouble(error), error);
  }
}

function find(path: string, { sandbox, grant }: RunSpec, user: ContainerUser): Promise<FileHandle> {
  if (!path.startsWith("/")) return walkPath(sandbox, pathComponents(path), { as: grant && user });
  return grant === undefined ? open(path, O_PATH) : openHostPath({ source: path, target: path, isReadOnly: true }, user, grant);
}
