/** Starts the helper processes of channels. */
import { type ChildProcess, spawn, type StdioOptions } from "node:child_process";
import { searchPath } from "../../../util/programs/environment.ts";

export interface Helper {
  readonly child: ChildProcess;
  /** Resolves when it has ended: with the reason if it failed. */
  readonly failure: Promise<string | undefined>;
}

const MAX_STDERR = 1_024;

/** `more` are its descriptors from 3 on. Nothing of the agent's environment reaches it. */
export function startHelper([program, ...args]: readonly string[], more: readonly ("ipc" | number)[]): Helper {
  const stdio: StdioOptions = ["pipe", "pipe", "pipe", ...more];
  const child = spawn(program!, args, { cwd: "/", env: { PATH: searchPath() }, stdio, detached: true });
  let stderr = "";
  // A process that could not be started for lack of descriptors has no streams.
  child.stderr?.on("data", (data: Buffer) => (stderr = (stderr + data.toString()).slice(0, MAX_STDERR)));
  child.stdin?.on("error", () => {});
  const failure = new Promise<string | undefined>((resolve) => {
    child.on("error", (error) => resolve(error.message));
    child.once("close", (status, signal) => resolve(status === 0 ? undefined : stderr.trim() || `it ended with ${signal ?? `status ${status}`}`));
  });
  return { child, failure };
}
