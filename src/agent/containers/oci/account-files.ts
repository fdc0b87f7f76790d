/** Adds a host account to the account files of a container, because programs such as `initdb` and `ssh` look up their own user. */
import { chmod, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { RunContainer } from "../../../core/interfaces/run-container.ts";
import type { ContainerUser } from "./configuration.ts";
import { readImageFile, statImageDirectory } from "./image-files.ts";
import { MAX_ACCOUNT_FILE_BYTES } from "./users.ts";

/**
 * Writes extended copies of the image's files into `bundle`, and returns the source of each by its path in the container. A file that
 * lists the id already is left out. The new line comes last, so an account of the image keeps its name.
 */
export async function prepareAccountFiles(
  bundle: string,
  { root, sandbox }: Pick<RunContainer, "root" | "sandbox">,
  { uid, gid, login }: ContainerUser,
): Promise<Record<string, string>> {
  const files: Record<string, string> = {};
  if (root === undefined || login === undefined) return files;
  const home = /[:\n]/.test(sandbox) ? "/" : sandbox;
  const entries = [
    { name: "passwd", id: uid, line: `${login.name}:*:${uid}:${gid}::${home}:/bin/sh` },
    { name: "group", id: gid, line: `${login.name}:*:${gid}:` },
  ];
  for (const { name, id, line } of entries) {
    const path = `/etc/${name}`;
    const text = (await readImageFile(root.layers, path, MAX_ACCOUNT_FILE_BYTES)) ?? "";
    const isListed = text.split("\n").some((each) => each.split(":", 3)[2] === String(id));
    if (isListed || (await statImageDirectory(root.layers, path)) !== undefined) continue;
    const copy = (files[path] = join(bundle, name));
    await writeFile(copy, `${text}${text === "" || text.endsWith("\n") ? "" : "\n"}${line}\n`);
    // The agent's umask must not hide it from the task.
    await chmod(copy, 0o644);
  }
  return files;
}
