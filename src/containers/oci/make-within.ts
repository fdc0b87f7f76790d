import { chown, lstat, mkdir } from "node:fs/promises";
import { join } from "node:path";
import { MesarchError } from "../../base/errors.ts";
import type { ContainerUser } from "./configuration.ts";

/** A directory below the sandbox, made for its user where it is missing. What has been fetched may hold links, which are not followed. */
export async function makeWithin(sandbox: string, path: string, { uid, gid }: ContainerUser): Promise<string> {
  let directory = sandbox;
  for (const name of path.split("/").filter((part) => part !== "" && part !== ".")) {
    if (name === "..") throw new MesarchError("invalid", `volume ${JSON.stringify(path)} points outside the sandbox`);
    directory = join(directory, name);
    try {
      await mkdir(directory);
      await chown(directory, uid, gid);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === "ENOTDIR")
        throw new MesarchError("invalid", `volume ${JSON.stringify(path)}: a component of its path is a file`, { cause: error });
      if (code !== "EEXIST") throw error;
      if ((await lstat(directory)).isSymbolicLink()) throw new MesarchError("invalid", `volume ${JSON.stringify(path)}: ${name} is a symbolic link`);
    }
  }
  return directory;
}
