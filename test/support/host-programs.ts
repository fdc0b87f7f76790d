/** Programs that some hosts lack. `scripts/test` unpacks them into .tools, and importing this module appends them to PATH. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { Root } from "./prerequisites.ts";

const tools = join(import.meta.dirname, "../../.tools");
const folders = ["/usr/sbin", "/sbin", ...["common/wrappers", "usr/bin", "usr/sbin", "bin", "sbin"].map((folder) => join(tools, folder))];
process.env["PATH"] = [process.env["PATH"], ...folders].join(":");

export function hasProgram(name: string): boolean {
  return spawnSync("sh", ["-c", 'command -v "$0"', name]).status === 0;
}

/** Returns the first of these programs that is not installed. */
export function missingProgram(...names: readonly string[]): string | undefined {
  return names.find((name) => !hasProgram(name));
}

/** For `test.skipIf`: what tasks need to run as containers. */
export const Runc = { missing: Root.missing ?? missingProgram("runc") };
