/** Finds the HAProxy program. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { MesarchError } from "../../util/base/errors.ts";
import { searchPath } from "../../util/programs/environment.ts";
import { failureReason, runProgram, TOOL_TIMEOUT_MS } from "../../util/programs/run-program.ts";

const remedy = "Install HAProxy 2.6 or newer: sudo apt-get install haproxy, or brew install haproxy.";
/** Where `scripts/setup` unpacks it, seen from `src` and from `dist/src`. */
const UNPACKED = ["../../..", "../../../.."].map((root) => join(import.meta.dirname, root, ".tools/common/wrappers"));

/** Returns the absolute path of `given`, or of the first HAProxy on PATH or in the checkout. Rejects if it is missing or too old. */
export async function findHaproxy(given?: string): Promise<string> {
  const candidates = given ? [resolve(given)] : [...searchPath().split(":"), ...UNPACKED].map((directory) => resolve(directory, "haproxy"));
  const path = candidates.find((each) => existsSync(each));
  if (path === undefined) throw new MesarchError("not_found", `HAProxy is not installed${given ? ` at ${given}` : ""}`, { remedy });
  const { stdout } = await runProgram(path, ["-v"], { timeoutMs: TOOL_TIMEOUT_MS }).catch((error: unknown) => {
    throw new MesarchError("invalid", `${path} does not run: ${failureReason(error)}`, { remedy });
  });
  const [, major = 0, minor = 0] = /^HAProxy version (\d+)\.(\d+)/.exec(stdout)?.map(Number) ?? [];
  if (major < 2 || (major === 2 && minor < 6)) throw new MesarchError("invalid", `${path} is not HAProxy 2.6 or newer`, { remedy });
  return path;
}
