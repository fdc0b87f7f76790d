/** Stores the agent's HTTP port for its next start, because executors reconnect to that port. */
import { readFile } from "node:fs/promises";
import { replaceFile } from "../../util/files/replace-file.ts";

export async function readStoredPort(path: string): Promise<number | undefined> {
  const port = Number(await readFile(path, "utf8").catch(() => ""));
  return Number.isInteger(port) && port > 0 && port < 65_536 ? port : undefined;
}

export async function storePort(path: string, port: number): Promise<void> {
  await replaceFile(path, `${port}\n`);
}
