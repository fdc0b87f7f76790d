/** What this host's tools can do for tasks: found out by using each once, as a tool that is there may know less than another. */
import { execFile } from "node:child_process";
import { MesarchError } from "../../base/errors.ts";
import { ownName } from "./account.ts";
import type { DiskLimiter } from "../disk/host-disk-limits.ts";
import type { DiskBounds } from "../disk/disk-use.ts";
import { GPUS, PROCESSES, SOFT_LIMITS } from "../cgroups/hierarchies.ts";
import { hasProcessFiles } from "./process-table.ts";

/** What the tools of every host should do; of BusyBox, or older ones, some do not. */
const TRIALS = {
  emptyEnvironment: "env -i true",
  /** Gives back the signals that shells take from background jobs. */
  defaultSignals: "env --default-signal true",
  /** Either gives a program another name than its own. */
  envNames: "env --argv0=name true",
  bashNames: "/bin/bash -p -c 'exec -a name true'",
  /** Takes arguments from variables, which keeps them out of the process list. */
  envExpands: "name=true /usr/bin/env -S '${name}'",
  ownNiceness: "nice -n 0 true",
  /** Counts what sandboxes take. */
  diskUse: "du -s -k -x /dev/null > /dev/null",
} as const;

/** Of use only with the /proc of Linux. */
const LINUX_TRIALS = {
  session: "setsid true",
  /** Only root, and in some containers not even that. */
  changeUser: '[ "$(id -u)" = 0 ] && setpriv --reuid=0 --regid=0 --init-groups true && setpriv --reuid=1 --regid=1 --clear-groups true',
  noNewPrivileges: "setpriv --no-new-privs true",
  terminals: "script -qefc 'stty rows 24 columns 80' /dev/null < /dev/null > /dev/null",
} as const;

/** What other hosts have in their place. */
const POSIX_TRIALS = {
  startTimes: "ps -o lstart= -p $$ > /dev/null",
  /** A process group for a task; without a terminal some shells make none. */
  jobGroups: `/bin/sh -c 'set -m; sleep 1 > /dev/null 2>&1 & kill -s 0 -- "-$!"'`,
} as const;

export type HostTools = { readonly [Name in keyof typeof TRIALS | keyof typeof LINUX_TRIALS | keyof typeof POSIX_TRIALS]: boolean };

/** `path`: where to look for them, as PATH. Rejects with `unavailable` where no task can be started at all. */
export async function tryTools(path: string): Promise<HostTools> {
  const trials = { ...TRIALS, ...(hasProcessFiles ? LINUX_TRIALS : POSIX_TRIALS) };
  const script = Object.entries(trials).map(([name, trial]) => `${trial} && echo ${name}`).join("\n");
  const able = new Set(await outputLines(script, path));
  const names = Object.keys({ ...TRIALS, ...LINUX_TRIALS, ...POSIX_TRIALS });
  const tools = Object.fromEntries(names.map((name) => [name, able.has(name)])) as HostTools;
  if (!hasProcessFiles && !tools.startTimes) {
    throw new MesarchError("unavailable", "this host cannot start tasks: there is no /proc, and ps -o lstart does not tell when a process started", {
      remedy: "On Linux mount /proc. Elsewhere install a ps that knows lstart, below /usr/bin or /bin.",
    });
  }
  const missing = [...(tools.session || !hasProcessFiles ? [] : ["setsid"]), ...(tools.emptyEnvironment ? [] : ["env"])];
  if (missing.length === 0) return tools;
  throw new MesarchError("unavailable", `this host cannot start tasks: ${missing.join(" and ")} cannot be run`, {
    remedy: "Install util-linux (setsid) and coreutils (env), or BusyBox, below /usr/bin or /bin.",
  });
}

/** What is done without, a clause each, for those who look after the host. */
export function shortcomingsOf({ defaultSignals, changeUser, jobGroups }: HostTools, keepsLimits: boolean): string[] {
  return [
    ...(hasProcessFiles ? [] : ["tasks have no terminals, kills wait while the agent is down, and what leaves the process group of its task is not ended, because there is no /proc"]),
    ...(hasProcessFiles || jobGroups ? [] : ["only the first process of a task gets SIGTERM, because /bin/sh makes no process groups without a terminal"]),
    ...(keepsLimits ? [] : ["CPU and memory limits are not enforced, because control groups are not available"]),
    ...(changeUser ? [] : [`tasks can only run as ${ownName()}, because the agent ${process.getuid?.() === 0 ? "cannot change users" : "is not root"}`]),
    ...(defaultSignals || jobGroups ? [] : ["tasks start with SIGINT and SIGQUIT ignored, because env has no option --default-signal"]),
  ];
}

/**
 * Which limits of tasks are kept, and which are only counted. `enforced`: by control groups; undefined where there are none.
 * `disk`: undefined where nobody can count it. `limiter`: what holds sandboxes to their limits, if anything does.
 */
export function limitsKept(
  enforced: readonly string[] | undefined,
  disk: DiskBounds | undefined,
  limiter?: Pick<DiskLimiter, "how" | "except">,
): string {
  const looked =
    disk === undefined ? "not counted, because du cannot be run" : disk.isEnforced ? `enforced by looking every ${disk.intervalMs / 1000} s` : "counted, not enforced";
  const counted = enforced === undefined ? ["cpu shares", "memory", PROCESSES] : [SOFT_LIMITS, PROCESSES].filter((limit) => !enforced.includes(limit));
  return [
    ...(enforced === undefined ? ["cpu limits: refused"] : [`${enforced.join(", ")}: enforced`]),
    ...(counted.length === 0 ? [] : [`${counted.join(", ")}: ${hasProcessFiles ? "counted, not enforced" : "not counted"}`]),
    ...(limiter === undefined ? [`disk: ${looked}`] : [`disk of sandboxes: ${limiter.how}`, `disk of ${limiter.except}: ${looked}`]),
  ].join("; ");
}

/** What becomes of GPUs, where an agent has any; undefined: that is told with `enforced`. */
export function gpusKept(areThere: boolean, enforced: readonly string[] = [], runsContainers: boolean): string | undefined {
  if (!areThere) return "counted, not enforced, because their devices are not found";
  if (enforced.includes(GPUS)) return undefined;
  return runsContainers ? "enforced for containers, counted for other tasks" : "counted, not enforced";
}

function outputLines(script: string, path: string): Promise<string[]> {
  return new Promise((resolve, reject) => {
    execFile("/bin/sh", ["-c", script], { env: { PATH: path }, cwd: "/" }, (error, stdout) => {
      // The last trial's status is the shell's; only one that did not run is told by name.
      if (typeof error?.code === "string") reject(error);
      else resolve(stdout.split("\n"));
    });
  });
}
