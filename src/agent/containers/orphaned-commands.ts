/**
 * Kills the auxiliary commands, such as checks, that a killed agent left behind. Without control groups, only an environment variable
 * distinguishes them from the processes of their runs, and a hanging check would otherwise outlive its task.
 */
import { readdirSync, readFileSync } from "node:fs";
import type { InnerCommand } from "../../core/interfaces/containers.ts";
import { identify, signalProcess } from "./host/process-identity.ts";
import { hasProcfs } from "./host/process-table.ts";

/** This variable identifies the agent by its directory of runs. All descendants of a command inherit it. */
const MARK = "MESOS_BESIDE_RUN_IN";
/** Each pass catches the processes forked during the previous one. The bound keeps an unkillable process from blocking the agent. */
const PASSES = 8;

export function withAgentMarker(command: InnerCommand, directory: string): InnerCommand {
  return { ...command, environment: { ...command.environment, [MARK]: directory } };
}

/** The next agent that uses this directory calls this before it starts any command. */
export function killOrphanedCommands(directory: string): void {
  // Without /proc, the environments of processes cannot be read.
  if (!hasProcfs) return;
  for (let pass = 0; pass < PASSES; pass += 1) {
    const orphans = readdirSync("/proc").flatMap((name) => (/^\d+$/.test(name) && isMarked(name, directory) ? (identify(Number(name)) ?? []) : []));
    if (orphans.length === 0) return;
    for (const each of orphans) signalProcess(each, "SIGKILL");
  }
}

function isMarked(pid: string, directory: string): boolean {
  try {
    return `\0${readFileSync(`/proc/${pid}/environ`, "utf8")}`.includes(`\0${MARK}=${directory}\0`);
  } catch {
    return false; // The process has exited, or belongs to another user.
  }
}
