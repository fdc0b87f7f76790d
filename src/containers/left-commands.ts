/**
 * Commands beside runs that an agent left behind when it was killed. Where there are no control groups nothing else tells them from
 * what their runs started, and a check that hangs would outlive its task.
 */
import { readdirSync, readFileSync } from "node:fs";
import type { InnerCommand } from "../ports/containers.ts";
import { identify, signalProcess } from "./host/process-identity.ts";
import { hasProcessFiles } from "./host/process-table.ts";

/** Holds whose it is: the directory of the runs. All that such a command starts has it, too. */
const MARK = "MESOS_BESIDE_RUN_IN";
/** What forks meanwhile is met by the next pass; what cannot die holds nobody up. */
const PASSES = 8;

export function marked(command: InnerCommand, directory: string): InnerCommand {
  return { ...command, environment: { ...command.environment, [MARK]: directory } };
}

/** For the next agent over this directory, before it begins any itself. */
export function endLeftCommands(directory: string): void {
  // Elsewhere their environments cannot be seen.
  if (!hasProcessFiles) return;
  for (let pass = 0; pass < PASSES; pass += 1) {
    const left = readdirSync("/proc").flatMap((name) => (/^\d+$/.test(name) && isMarked(name, directory) ? (identify(Number(name)) ?? []) : []));
    if (left.length === 0) return;
    for (const each of left) signalProcess(each, "SIGKILL");
  }
}

function isMarked(pid: string, directory: string): boolean {
  try {
    return `\0${readFileSync(`/proc/${pid}/environ`, "utf8")}`.includes(`\0${MARK}=${directory}\0`);
  } catch {
    return false; // it has ended, or is somebody else's
  }
}
