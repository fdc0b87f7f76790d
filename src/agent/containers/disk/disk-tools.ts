import { MesarchError } from "../../../util/base/errors.ts";
import { printable } from "../../../util/base/printable.ts";
import { SYSTEM_PATH } from "../../../util/programs/environment.ts";
import { BULK_TIMEOUT_MS, failureReason, runProgram } from "../../../util/programs/run-program.ts";

/** Runs a shell script as root, with only these environment variables. Returns its stdout, or rejects with its last error line. */
export async function runDiskScript(
  script: string,
  variables: Readonly<Record<string, string>>,
  path = SYSTEM_PATH,
  signal?: AbortSignal,
): Promise<string> {
  const env = { ...variables, PATH: path, LC_ALL: "C" };
  try {
    // Even mounting and unmounting take longer with more data: they replay a journal, or write the cache back.
    return (await runProgram("/bin/sh", ["-ec", script], { timeoutMs: BULK_TIMEOUT_MS, cwd: "/", env, inForeground: true, signal })).stdout;
  } catch (cause) {
    signal?.throwIfAborted();
    throw diskFailure(failureReason(cause), cause);
  }
}

/** `report` is what a program wrote to stderr. */
export function diskFailure(report: string, cause?: unknown): MesarchError {
  const reason = printable(report.split("\n").at(-1)!);
  const isFull = /no space left on device|quota exceeded/i.test(report);
  return new MesarchError(isFull ? "exhausted" : "unavailable", isFull ? "there is not enough free disk space" : reason, { cause });
}
