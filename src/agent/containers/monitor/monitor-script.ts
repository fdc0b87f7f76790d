/** The monitor's script is read once, at startup, and each run gets a copy. An upgrade of the package thus changes no running agent. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { hasProcfs } from "../host/process-table.ts";
import { writeForMonitor } from "./local-file.ts";

const SCRIPT = readFileSync(new URL(hasProcfs ? "./monitor.sh" : "./posix-monitor.sh", import.meta.url));

export function monitorScriptPath(runDirectory: string): string {
  return join(runDirectory, "monitor.sh");
}

/** Rejects with a system error. */
export function writeMonitorScript(runDirectory: string): Promise<void> {
  return writeForMonitor(monitorScriptPath(runDirectory), SCRIPT);
}

/** False for a run that release 0.1.0 or an earlier one started. */
export function hasMonitorScript(runDirectory: string): boolean {
  return existsSync(monitorScriptPath(runDirectory));
}
