/** Programs that some hosts lack. `scripts/test` unpacks them into .tools, and importing this module appends them to PATH. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { SYSTEM_PATH } from "../../../src/util/programs/environment.ts";
import { missingUnless, Root } from "../prerequisites.ts";

const tools = join(import.meta.dirname, "../../../.tools");
const folders = ["/usr/sbin", "/sbin", ...["common/wrappers", "usr/bin", "usr/sbin", "bin", "sbin"].map((folder) => join(tools, folder))];
process.env["PATH"] = [process.env["PATH"], ...folders].join(":");

export function hasProgram(name: string): boolean {
  return spawnSync("sh", ["-c", 'command -v "$0"', name]).status === 0;
}

/** Returns the first of these programs that is not installed. */
export function missingProgram(...names: readonly string[]): string | undefined {
  return names.find((name) => !hasProgram(name));
}

/** Tasks and the fetcher do not search .tools. */
export function isOnTaskPath(program: string): boolean {
  return SYSTEM_PATH.split(":").some((directory) => existsSync(join(directory, program)));
}

/** For `test.skipIf`: what an agent needs to fetch URLs. */
export const Downloads = { missing: missingUnless(isOnTaskPath("curl"), "a system-wide curl") };

/** For `test.skipIf`: what tasks need to run as containers. */
export const Runc = { missing: Root.missing ?? missingProgram("runc") };

/** For `test.skipIf`: what an ingress needs, and what creates its certificates in tests. */
export const IngressTools = { missing: missingProgram("haproxy", "openssl") };
