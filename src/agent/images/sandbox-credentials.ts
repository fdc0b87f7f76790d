/** Reads the registry credentials that a task fetched into its sandbox, as `docker pull` does under Mesos. */
import { open, stat } from "node:fs/promises";
import { MesarchError } from "../../util/base/errors.ts";
import { descriptorPath } from "../../util/files/open-path.ts";
import { ACCESS, requireAccess, walkPath } from "../util/path-walk.ts";
import type { UserIds } from "../../core/model/access/run-user.ts";
import { usableEntries } from "./docker-config.ts";

const FILES = [".docker/config.json", ".dockercfg"];
/** Enough for dozens of the longest tokens, and parsed in a few milliseconds. */
const MAX_BYTES = 256 * 1024;

export interface SandboxCredentials {
  /** A `config.json` with nothing but `auths`. */
  readonly credentials?: string;
  /** Explains why a file was not used. Like Docker, the pull continues without it. */
  readonly warning?: string;
}

/** Reads with the rights of `user`, or else of the sandbox's owner, and follows no symbolic link. Never rejects. */
export async function readSandboxCredentials(sandbox: string, user: UserIds | undefined): Promise<SandboxCredentials> {
  let warning: string | undefined;
  for (const name of FILES) {
    try {
      const credentials = usableEntries(await readAs(sandbox, name, user));
      if (credentials !== undefined) return { credentials };
      warning ??= `${name} in the sandbox contains no credentials, and credential helpers are not run for a task's file`;
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      if (code !== "ENOENT") warning ??= `${name} in the sandbox was not used: ${message}`;
    }
  }
  return warning === undefined ? {} : { warning };
}

async function readAs(sandbox: string, name: string, user: UserIds | undefined): Promise<string> {
  const reader = user ?? (await stat(sandbox).then(({ uid, gid }) => ({ uid, gid, groups: [] })));
  await using found = await walkPath(sandbox, name.split("/"), { as: reader });
  const stats = await found.stat();
  requireAccess(stats, reader, ACCESS.read);
  // Opening a pipe would block, and opening a device can have side effects.
  if (!stats.isFile()) throw new MesarchError("invalid", "it is not a regular file");
  await using file = await open(descriptorPath(found, `${sandbox}/${name}`));
  const { buffer, bytesRead } = await file.read(Buffer.alloc(MAX_BYTES + 1), 0, MAX_BYTES + 1, 0);
  if (bytesRead > MAX_BYTES) throw new MesarchError("invalid", "it is larger than 256 KiB");
  return buffer.toString("utf8", 0, bytesRead);
}
