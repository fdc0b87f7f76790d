/** Stopping all runs when the host shuts down. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { scaled } from "../../../util/async/timeout.ts";
import { SYSTEM_PATH } from "../../../util/programs/environment.ts";
import { runProgram } from "../../../util/programs/run-program.ts";
import { quote } from "../monitor/launch-script.ts";

const STOP_RUNS = readFileSync(new URL("./stop-runs.sh", import.meta.url), "utf8");
const QUERY_TIMEOUT_MS = 5_000;

export interface ShutdownOptions {
  /** The directories that hold the runs of tasks, and of containers that operators launched. */
  readonly runs: string;
  readonly launched: string;
  /** For a run whose ledger has no grace period. */
  readonly defaultGraceMs: number;
}

/** The test of sd_booted(3). */
export function hasSystemd(): boolean {
  return existsSync("/run/systemd/system");
}

/** Never rejects. */
export async function isHostShuttingDown(): Promise<boolean> {
  if (!hasSystemd()) return false;
  return runProgram("systemctl", ["is-system-running"], { timeoutMs: scaled(QUERY_TIMEOUT_MS), acceptsAnyStatus: true }).then(
    ({ stdout }) => stdout.trim() === "stopping",
    () => false,
  );
}

/** Returns shell source that defines `stop_runs`. */
export function stopRunsSource({ runs, launched, defaultGraceMs }: ShutdownOptions): string {
  return `runs=${quote(runs)} launched=${quote(launched)} default_grace=${(defaultGraceMs / 1000).toFixed(3)}\n${STOP_RUNS}`;
}

/** Resolves when all runs have ended. The work continues if this process exits first. Rejects with a system error. */
export async function stopRuns(options: ShutdownOptions): Promise<void> {
  const shell = spawn("/bin/sh", [], { cwd: "/", detached: true, env: { PATH: SYSTEM_PATH }, stdio: ["pipe", "ignore", "ignore"] });
  shell.stdin.on("error", () => {}).end(`${stopRunsSource(options)}\nstop_runs\n`);
  await once(shell, "exit");
}
