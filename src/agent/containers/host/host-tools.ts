/** Detects the features of this host's tools by running each once, because implementations of the same tool differ. */
import { MesarchError } from "../../../util/base/errors.ts";
import { runProgram, TOOL_TIMEOUT_MS } from "../../../util/programs/run-program.ts";
import { ownName } from "./account.ts";
import type { DiskLimiter } from "../disk/host-disk-limits.ts";
import type { DiskBounds } from "../disk/disk-use.ts";
import { GPUS, PROCESSES, SOFT_LIMITS } from "../cgroups/hierarchies.ts";
import { hasProcfs } from "./process-table.ts";

/** Probes for every host. BusyBox and older tools fail some of them. */
const PROBES = {
  emptyEnvironment: "env -i true",
  /** Restores the signals that shells ignore in background jobs. */
  defaultSignals: "env --default-signal true",
  /** Two alternative ways to set a program's argv[0]. */
  envNames: "env --argv0=name true",
  bashNames: "/bin/bash -p -c 'exec -a name true'",
  /** Takes arguments from variables, which keeps them out of the process list. */
  envExpands: "name=true /usr/bin/env -S '${name}'",
  ownNiceness: "nice -n 0 true",
  /** Measures the disk usage of sandboxes. */
  diskUse: "du -s -k -x /dev/null > /dev/null",
} as const;

/** Probes for features that need Linux's /proc. */
const LINUX_PROBES = {
  session: "setsid true",
  /** Requires root, and fails even for root in some containers. */
  changeUser: '[ "$(id -u)" = 0 ] && setpriv --reuid=0 --regid=0 --init-groups true && setpriv --reuid=1 --regid=1 --clear-groups true',
  noNewPrivileges: "setpriv --no-new-privs true",
  terminals: "script -qefc 'stty rows 24 columns 80' /dev/null < /dev/null > /dev/null",
} as const;

/** Probes for the alternatives on hosts without /proc. */
const POSIX_PROBES = {
  startTimes: "ps -o lstart= -p $$ > /dev/null",
  /** Gives a task its own process group. Some shells cannot do that without a terminal. */
  jobGroups: `/bin/sh -c 'set -m; sleep 1 > /dev/null 2>&1 & kill -s 0 -- "-$!"'`,
} as const;

export type HostTools = { readonly [Name in keyof typeof PROBES | keyof typeof LINUX_PROBES | keyof typeof POSIX_PROBES]: boolean };

/** Probes the tools on `path`, a PATH value. Rejects with `unavailable` if this host cannot start tasks at all. */
export async function probeTools(path: string): Promise<HostTools> {
  const probes = { ...PROBES, ...(hasProcfs ? LINUX_PROBES : POSIX_PROBES) };
  const script = Object.entries(probes).map(([name, probe]) => `${probe} && echo ${name}`).join("\n");
  const supported = new Set(await outputLines(script, path));
  const names = Object.keys({ ...PROBES, ...LINUX_PROBES, ...POSIX_PROBES });
  const tools = Object.fromEntries(names.map((name) => [name, supported.has(name)])) as HostTools;
  if (!hasProcfs && !tools.startTimes) {
    throw new MesarchError("unavailable", "this host cannot start tasks: there is no /proc, and ps -o lstart does not report process start times", {
      remedy: "On Linux mount /proc. Elsewhere install a ps that supports lstart, below /usr/bin or /bin.",
    });
  }
  const missing = [...(tools.session || !hasProcfs ? [] : ["setsid"]), ...(tools.emptyEnvironment ? [] : ["env"])];
  if (missing.length === 0) return tools;
  throw new MesarchError("unavailable", `this host cannot start tasks: ${missing.join(" and ")} cannot be run`, {
    remedy: "Install util-linux (setsid) and coreutils (env), or BusyBox, below /usr/bin or /bin.",
  });
}

/** Describes each missing feature to operators. */
export function shortcomingsOf({ defaultSignals, changeUser, jobGroups }: HostTools, enforcesLimits: boolean): string[] {
  return [
    ...(hasProcfs ? [] : ["tasks have no terminals, kills wait while the agent is down, and what leaves the process group of its task is not ended, because there is no /proc"]),
    ...(hasProcfs || jobGroups ? [] : ["only the first process of a task gets SIGTERM, because /bin/sh makes no process groups without a terminal"]),
    ...(enforcesLimits ? [] : ["CPU and memory limits are not enforced, because control groups are not available"]),
    ...(changeUser ? [] : [`tasks can only run as ${ownName()}, because the agent ${process.getuid?.() === 0 ? "cannot change users" : "is not root"}`]),
    ...(defaultSignals || jobGroups ? [] : ["tasks start with SIGINT and SIGQUIT ignored, because env has no option --default-signal"]),
  ];
}

/**
 * Describes which task limits are enforced and which are only counted. `enforced` lists those that control groups enforce, and is undefined
 * without control groups. `disk` is undefined if disk usage cannot be measured. `limiter` is the mechanism that limits sandboxes, if any.
 */
export function describeLimitEnforcement(
  enforced: readonly string[] | undefined,
  disk: DiskBounds | undefined,
  limiter?: Pick<DiskLimiter, "how" | "except">,
): string {
  const diskStatus =
    disk === undefined ? "not counted, because du cannot be run" : disk.isEnforced ? `enforced by scanning every ${disk.intervalMs / 1000} s` : "counted, not enforced";
  const counted = enforced === undefined ? ["cpu shares", "memory", PROCESSES] : [SOFT_LIMITS, PROCESSES].filter((limit) => !enforced.includes(limit));
  return [
    ...(enforced === undefined ? ["cpu limits: refused"] : [`${enforced.join(", ")}: enforced`]),
    ...(counted.length === 0 ? [] : [`${counted.join(", ")}: ${hasProcfs ? "counted, not enforced" : "not counted"}`]),
    ...(limiter === undefined ? [`disk: ${diskStatus}`] : [`disk of sandboxes: ${limiter.how}`, `disk of ${limiter.except}: ${diskStatus}`]),
  ].join("; ");
}

/** Describes how GPU limits are enforced on an agent that offers GPUs. Returns undefined if `enforced` already lists them. */
export function describeGpuEnforcement(hasDevices: boolean, enforced: readonly string[] = [], runsContainers: boolean): string | undefined {
  if (!hasDevices) return "counted, not enforced, because their devices are not found";
  if (enforced.includes(GPUS)) return undefined;
  return runsContainers ? "enforced for containers, counted for other tasks" : "counted, not enforced";
}

async function outputLines(script: string, path: string): Promise<string[]> {
  // The shell exits with the status of the last probe.
  const { stdout } = await runProgram("/bin/sh", ["-c", script], { timeoutMs: TOOL_TIMEOUT_MS, env: { PATH: path }, cwd: "/", acceptsAnyStatus: true });
  return stdout.split("\n");
}
