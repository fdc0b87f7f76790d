/** Programs that some hosts lack. `scripts/test` unpacks them into .tools, and importing this module appends them to PATH. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";

const tools = join(import.meta.dirname, "../../.tools");
const folders = ["/usr/sbin", "/sbin", ...["usr/bin", "usr/sbin", "bin", "sbin"].map((folder) => join(tools, folder))];
process.env["PATH"] = [process.env["PATH"], ...folders].join(":");

export function hasProgram(name: string): boolean {
  return spawnSync("sh", ["-c", 'command -v "$0"', name]).status === 0;
}

/** For `test.runIf`: whether tasks can run as containers. */
export const Runc = { possible: process.getuid?.() === 0 && hasProgram("runc") };
