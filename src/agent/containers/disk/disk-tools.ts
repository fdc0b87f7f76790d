import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { MesarchError } from "../../../util/base/errors.ts";
import { printable } from "../../../util/base/printable.ts";
import { DEFAULT_PATH } from "../monitor/launch-script.ts";

const run = promisify(execFile);

/** Runs a shell script as root, with only these environment variables. Returns its stdout, or rejects with its last error line. */
export async function runDiskScript(script: string, variables: Readonly<Record<string, string>>, path = DEFAULT_PATH): Promise<string> {
  try {
    return (await run("/bin/sh", ["-ec", script], { cwd: "/", env: { ...variables, PATH: path, LC_ALL: "C" } })).stdout;
  } catch (cause) {
    const { stderr = "", message } = cause as { stderr?: string; message: string };
    const reason = printable(stderr.trim().split("\n").at(-1)!) || message;
    const isFull = /no space left on device|quota exceeded/i.test(stderr);
    throw new MesarchError(isFull ? "exhausted" : "unavailable", isFull ? "there is not enough free disk space" : reason, { cause });
  }
}
