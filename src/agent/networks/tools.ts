/** Runs the programs that configure the host's interfaces and firewall. */
import { printable } from "../../util/base/printable.ts";
import { searchPath } from "../../util/programs/environment.ts";
import { failureReason, runProgram } from "../../util/programs/run-program.ts";

const TIMEOUT_MS = 60_000;
const MAX_OUTPUT_BYTES = 8 * 1024 * 1024;

/** The last listing of each kind that matched a membership. Comparing texts spares most periodic checks the parsing. */
export type VerifiedListings = Map<string, string>;

/** Returns the standard output. A command in one string is split at spaces. `input` has the lines of the standard input. */
export async function runTool(command: string | readonly string[], input: readonly string[] = []): Promise<string> {
  const [program, ...args] = typeof command === "string" ? command.split(" ") : command;
  const options = { cwd: "/", env: { PATH: searchPath() }, timeoutMs: TIMEOUT_MS, maxOutputBytes: MAX_OUTPUT_BYTES };
  try {
    return (await runProgram(program!, args, { ...options, input: input.map((line) => `${line}\n`).join("") })).stdout;
  } catch (cause) {
    throw new Error(`${program} failed: ${printable(failureReason(cause))}`, { cause });
  }
}
