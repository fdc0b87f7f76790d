import { spawn } from "node:child_process";
import { once } from "node:events";
import { SYSTEM_PATH } from "../../../util/programs/environment.ts";
import type { Account } from "../host/account.ts";
import type { HostTools } from "../host/host-tools.ts";
import { joinGroupsPrefix, launcher } from "./launch-script.ts";
import { bootId } from "../host/process-identity.ts";
import { hasProcfs, PS_ENVIRONMENT } from "../host/process-table.ts";
import { LOG_COPIER_ENVIRONMENT } from "../io/log-copier.ts";
import type { RunFiles } from "../io/run-files.ts";
import { append } from "./ledger.ts";
import { monitorScriptPath } from "./monitor-script.ts";
import { ORIGIN_VARIABLE } from "./run-origin.ts";
import type { Spawner } from "./spawner.ts";

export const MONITOR_ENVIRONMENT: NodeJS.ProcessEnv = { PATH: SYSTEM_PATH, ...(hasProcfs ? LOG_COPIER_ENVIRONMENT : PS_ENVIRONMENT) };

export interface MonitorSpec {
  /** Runs monitor.sh: dash, bash, or another POSIX shell. */
  readonly shell: string;
  readonly runDirectory: string;
  readonly sandbox: string;
  /** See run-origin.ts. */
  readonly origin?: string | undefined;
  readonly controlGroups: readonly string[];
  readonly account: Account | undefined;
  readonly noNewPrivileges?: boolean;
  readonly tools: HostTools;
  readonly files: RunFiles;
  /** The control groups of another run, which this run joins but does not modify. */
  readonly joined: readonly string[];
  /** The control groups of the monitor itself. Default: those of this process. */
  readonly ownGroups?: readonly string[] | undefined;
}

/**
 * Spawns a detached monitor that outlives this process and holds none of its resources. `onExit` is called if the monitor exits while
 * this process is running. Rejects with a system error, in which case the command will never run.
 */
export async function spawnMonitor(spec: MonitorSpec, spawner: Pick<Spawner, "spawn">, onExit: () => void): Promise<void> {
  const { stdout, stderr, input } = spec.files;
  const args = [
    ...(spec.joined.length === 0 ? [] : joinGroupsPrefix(spec.joined)),
    ...launcher(spec.account, spec.tools, !hasProcfs, spec.noNewPrivileges),
  ];
  const groupsOrBootId = hasProcfs ? spec.controlGroups.join(" ") : bootId();
  const argv = [spec.shell, monitorScriptPath(spec.runDirectory), spec.runDirectory, groupsOrBootId, ...args];
  const request = { argv, cwd: spec.sandbox, groups: spec.ownGroups ?? [], origin: spec.origin, stdout, stderr };
  // A run with input has pipes, which the spawner cannot pass on.
  const result = hasProcfs && input === undefined ? await spawner.spawn(request, onExit) : "failed";
  if (result === "started") return;
  // A second monitor is harmless, because only one can take the start mark.
  await spawnDirectly(spec, argv, onExit).catch(async (error: unknown) => {
    if (result === "failed" || (await cancelStart(spec.runDirectory))) throw error;
    // The first monitor may be running.
    onExit();
  });
}

/** Returns true if no monitor has taken the start mark, and none can any more. */
async function cancelStart(runDirectory: string): Promise<boolean> {
  const ledger = await append(runDirectory, "start cancelled").catch(() => undefined);
  return ledger?.start === "cancelled";
}

async function spawnDirectly(spec: MonitorSpec, argv: readonly string[], onExit: () => void): Promise<void> {
  const { stdout, stderr, input } = spec.files;
  const [program, ...rest] = [...(spec.ownGroups === undefined ? [] : joinGroupsPrefix(spec.ownGroups)), ...argv];
  const monitor = spawn(program!, rest, {
    argv0: "sh",
    cwd: spec.sandbox,
    detached: true,
    env: { ...MONITOR_ENVIRONMENT, [ORIGIN_VARIABLE]: spec.origin },
    // The monitor uses descriptor 3 itself: see INPUT.
    stdio: ["ignore", stdout, stderr, ...(input === undefined ? [] : (["ignore", input] as const))],
  });
  monitor.once("exit", onExit);
  monitor.unref();
  await once(monitor, "spawn");
}
