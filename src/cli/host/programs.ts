/** Runs the host's programs, such as systemctl and useradd. */
import { realpathSync } from "node:fs";
import { MesarchError } from "../../util/base/errors.ts";
import { searchPath, userEnvironment } from "../../util/programs/environment.ts";
import { failureReason, runProgram } from "../../util/programs/run-program.ts";

/** systemctl waits until a unit has started or stopped. The time limits of the unit and its dependencies should expire first. */
const TIMEOUT_MS = 3_600_000;

/** Returns the standard output. Rejects with the program's own message. */
export async function runHostCommand(program: string, args: readonly string[]): Promise<string> {
  try {
    const env = { ...userEnvironment(), PATH: searchPath() };
    return (await runProgram(program, args, { timeoutMs: TIMEOUT_MS, env, inForeground: true })).stdout;
  } catch (error) {
    const reason = (error as NodeJS.ErrnoException).code === "ENOENT" ? "the program is not installed" : failureReason(error);
    throw new MesarchError("internal", `${[program, ...args].join(" ")} failed: ${reason}`);
  }
}

/** The command line that starts mesarch. In the Debian package, only the wrapper keeps its path across upgrades. */
export function ownProgram(): string[] {
  const packaged = process.env["MESARCH_PACKAGED_PROGRAM"];
  return packaged ? [packaged] : [process.execPath, "--", realpathSync(process.argv[1]!)];
}
