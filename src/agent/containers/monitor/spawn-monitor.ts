import { spawn } from "node:child_process";
import { once } from "node:events";
import type { Account } from "../host/account.ts";
import type { HostTools } from "../host/host-tools.ts";
import { DEFAULT_PATH, joinGroupsPrefix, launcher } from "./launch-script.ts";
import { bootId } from "../host/process-identity.ts";
import { hasProcfs, PS_ENVIRONMENT } from "../host/process-table.ts";
import { LOG_COPIER_ENVIRONMENT } from "../io/log-copier.ts";
import type { RunFiles } from "../io/run-files.ts";
import { monitorScriptPath } from "./monitor-script.ts";

export interface MonitorSpec {
  /** Runs monitor.sh: dash, bash, or another POSIX shell. */
  readonly shell: string;
  readonly runDirectory: string;
  readonly sandbox: string;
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
 * this process is running. Rejects with a system error, in which case nothing was spawned.
 */
export async function spawnMonitor(spec: MonitorSpec, onExit: () => void): Promise<void> {
  const { stdout, stderr, input } = spec.files;
  const args = [
    ...(spec.joined.length === 0 ? [] : joinGroupsPrefix(spec.joined)),
    ...launcher(spec.account, spec.tools, !hasProcfs, spec.noNewPrivileges),
  ];
  const groupsOrBootId = hasProcfs ? spec.controlGroups.join(" ") : bootId();
  const [program, ...before] = [...(spec.ownGroups === undefined ? [] : joinGroupsPrefix(spec.ownGroups)), spec.shell];
  const monitor = spawn(program, [...before, monitorScriptPath(spec.runDirectory), spec.runDirectory, groupsOrBootId, ...args], {
    argv0: "sh",
    cwd: spec.sandbox,
    detached: true,
    env: { PATH: DEFAULT_PATH, ...(hasProcfs ? LOG_COPIER_ENVIRONMENT : PS_ENVIRONMENT) },
    // The monitor uses descriptor 3 itself: see INPUT.
    stdio: ["ignore", stdout, stderr, ...(input === undefined ? [] : (["ignore", input] as const))],
  });
  monitor.once("exit", onExit);
  monitor.unref();
  await once(monitor, "spawn");
}
