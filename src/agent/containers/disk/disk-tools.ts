import { MesarchError } from "../../../util/base/errors.ts";
import { printable } from "../../../util/base/printable.ts";
import { SYSTEM_PATH } from "../../../util/programs/environment.ts";
import { BULK_TIMEOUT_MS, failureReason, runProgram } from "../../../util/programs/run-program.ts";

/** Runs a shell script as root, with only these environment variables. Returns its stdout, or rejects with its last error line. */
export async function runDiskScript(script: string, variables: Readonly<Record<string, string>>, path = SYSTEM_PATH): Promise<string> {
  const env = { ...variables, PATH: path, LC_ALL: "C" };
  try {
    // Even mounting and unmounting take longer with more data: they replay a journal, or write the cache back.
    return (await runProgram("/bin/sh", ["-ec", script], { timeoutMs: BULK_TIMEOUT_MS, cwd: "/", env, inForeground: true })).stdout;
  } catch (cause) {
    const report = failureReason(cause);
    const reason = printable(report.split("\n").at(-1)!);
    const isFull = /no space left on device|quota exceeded/i.test(report);
    throw new MesarchError(isFull ? "exhausted" : "unavailable", isFull ? "there is not enough free disk space" : reason, { cause });
  }
}
