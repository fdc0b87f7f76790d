/** Terminals for runs. Node cannot allocate one, so `script` of util-linux holds it. That small process outlives the agent. */
import { readFile } from "node:fs/promises";
import { setTimeout as pause } from "node:timers/promises";
import { searchPath } from "../../../util/programs/environment.ts";
import { runProgram, TOOL_TIMEOUT_MS } from "../../../util/programs/run-program.ts";
import type { WindowSize } from "../../../core/interfaces/containers.ts";
import { childrenOf, identify, signalProcess, terminalOf } from "../host/process-identity.ts";

/** The command gets its terminal some milliseconds after the run's first process appears, so it is polled for. */
const MAX_POLLS = 50;
const POLL_MS = 20;
/** The major device number of pseudo-terminals. */
const PTS_MAJOR = 136;
/** Well above the 68 KiB that a pseudo-terminal buffers, and above what `script` reads before it starts the command. */
const FLOOD_BYTES = 256 * 1024;
const FLOOD_POLL_MS = 250;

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

/**
 * After its command has exited, `script` relays output until there is a pause, which a background process may never make. Once it has
 * relayed more than the terminal could have buffered, it gets SIGTERM, and exits with the command's status. Runs until the signal fires.
 */
export async function endTerminalOnFlood(holderPid: number, signal: AbortSignal): Promise<void> {
  const holder = identify(holderPid);
  let bytesAtExit: number | undefined;
  while (holder !== undefined && (await pause(FLOOD_POLL_MS, true, { signal, ref: false }).catch(() => false))) {
    // In this order, because the holder also has no child before the command starts.
    const bytes = await bytesRead(holderPid);
    if (bytes < FLOOD_BYTES || childrenOf(holderPid).length > 0) bytesAtExit = undefined;
    else if (bytesAtExit === undefined) bytesAtExit = await bytesRead(holderPid);
    else if (bytes - bytesAtExit > FLOOD_BYTES) signalProcess(holder, "SIGTERM");
  }
}

/** Returns 0 if the process has exited, or the kernel does not count. */
async function bytesRead(pid: number): Promise<number> {
  return Number(/^rchar: (\d+)$/m.exec(await readFile(`/proc/${pid}/io`, "utf8").catch(() => ""))?.[1] ?? 0);
}

/** Resizes the terminal of a process. Does nothing if the process has just exited or the size is invalid. */
export async function resizeTerminal(pid: number, { rows, columns }: WindowSize): Promise<void> {
  const device = terminalOf(pid);
  const number = (device & 0xff) | ((device >>> 12) & 0xfff00);
  if (((device >>> 8) & 0xfff) !== PTS_MAJOR) return;
  const args = ["-F", `/proc/${pid}/root/dev/pts/${number}`, "rows", String(rows), "columns", String(columns)];
  await runProgram("stty", args, { timeoutMs: TOOL_TIMEOUT_MS, env: { PATH: searchPath() } }).catch(() => {});
}
