/** Terminals of runs. Node has none to give: `script` of util-linux holds them, a small program that outlives the agent. */
import { execFile } from "node:child_process";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import type { WindowSize } from "../../ports/containers.ts";
import { childrenOf, terminalOf } from "../host/process-identity.ts";

/** The first process of a run gives its command a terminal some milliseconds after it was seen. */
const LOOKS = 50;
const LOOK_MS = 20;
/** The kernel's number for terminals that programs hold. */
const PTS_MAJOR = 136;

/** What gives the command `line` a terminal, and ends as it does. */
export function terminalHolder(line: string, { rows, columns }: WindowSize): string[] {
  return ["script", "-qefc", `stty rows ${rows} columns ${columns} 2> /dev/null; ${line}`, "/dev/null"];
}

/** The command in the terminal that `holder` holds; undefined if it has ended. */
export async function terminalCommand(holder: number): Promise<number | undefined> {
  for (let look = 0; look < LOOKS; look += 1) {
    const [command] = childrenOf(holder);
    if (command !== undefined && terminalOf(command) !== 0) return command;
    await pause(LOOK_MS);
  }
  return undefined;
}

/** Of the terminal of this process. Without effect where that has just ended, and for a size that no terminal has. */
export async function resizeTerminal(pid: number, { rows, columns }: WindowSize): Promise<void> {
  const device = terminalOf(pid);
  const number = (device & 0xff) | ((device >>> 12) & 0xfff00);
  if (((device >>> 8) & 0xfff) !== PTS_MAJOR) return;
  const order = ["-F", `/proc/${pid}/root/dev/pts/${number}`, "rows", String(rows), "columns", String(columns)];
  await promisify(execFile)("stty", order).catch(() => {});
}
