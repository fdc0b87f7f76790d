/** Terminals for runs. Node cannot allocate one, so `script` of util-linux holds it. That small process outlives the agent. */
import { execFile } from "node:child_process";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import type { WindowSize } from "../../../core/interfaces/containers.ts";
import { childrenOf, terminalOf } from "../host/process-identity.ts";

/** The command gets its terminal some milliseconds after the run's first process appears, so it is polled for. */
const MAX_POLLS = 50;
const POLL_MS = 20;
/** The major device number of pseudo-terminals. */
const PTS_MAJOR = 136;

/** Returns a command that runs `line` in a terminal and exits with its status. */
export function terminalHolder(line: string, { rows, columns }: WindowSize): string[] {
  return ["script", "-qefc", `stty rows ${rows} columns ${columns} 2> /dev/null; ${line}`, "/dev/null"];
}

/** Returns the pid of the command in the terminal of `holder`, or undefined if it has exited. */
export async function terminalCommand(holder: number): Promise<number | undefined> {
  for (let attempt = 0; attempt < MAX_POLLS; attempt += 1) {
    const [command] = childrenOf(holder);
    if (command !== undefined && terminalOf(command) !== 0) return command;
    await pause(POLL_MS);
  }
  return undefined;
}

/** Resizes the terminal of a process. Does nothing if the process has just exited or the size is invalid. */
export async function resizeTerminal(pid: number, { rows, columns }: WindowSize): Promise<void> {
  const device = terminalOf(pid);
  const number = (device & 0xff) | ((device >>> 12) & 0xfff00);
  if (((device >>> 8) & 0xfff) !== PTS_MAJOR) return;
  const args = ["-F", `/proc/${pid}/root/dev/pts/${number}`, "rows", String(rows), "columns", String(columns)];
  await promisify(execFile)("stty", args).catch(() => {});
}
