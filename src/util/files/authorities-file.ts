/**
 * A PEM file in an executor's sandbox with the agent's CA certificates. The agent writes it if it serves TLS, and the executor
 * reads it.
 */
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { open, rename, rm } from "node:fs/promises";
import { join } from "node:path";

export const AUTHORITIES_FILE = ".agent-authorities.pem";

/** `authorities` is undefined if the agent does not serve TLS. Rejects with a system error. */
export async function writeAuthorities(sandbox: string, authorities: string | undefined): Promise<void> {
  const path = join(sandbox, AUTHORITIES_FILE);
  if (authorities === undefined) return rm(path, { force: true });
  // The sandbox belongs to the task's user, who must not choose where root writes.
  const temporary = `${path}.${randomBytes(8).toString("hex")}`;
  try {
    await using file = await open(temporary, "wx");
    await file.writeFile(authorities);
    // Ignore the umask: the certificates are public.
    await file.chmod(0o644);
    await rename(temporary, path);
  } catch (error) {
    await rm(temporary, { force: true }).catch(() => {});
    throw error;
  }
}

/** Returns undefined if the file does not exist. Throws a system error if it cannot be read. */
export function readAuthorities(sandbox: string): string | undefined {
  try {
    return readFileSync(join(sandbox, AUTHORITIES_FILE), "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}
