/** Finds out whether this agent has run out of file descriptors or of process ids (8.21). It reads no disk. */
import { closeSync, openSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { ProgramError, runProgram } from "../../../util/programs/run-program.ts";
import { groupPath } from "../cgroups/hierarchies.ts";

/** About what the start of one task needs. */
const DESCRIPTORS = 16;
/** The processes of a pipeline exist at the same time. */
const FORKS = Array.from({ length: 8 }, () => ":").join(" | ");
/** With fewer free process ids than this by the kernel's counters, `FORKS` is tried. */
const FEW_PROCESSES = 64;
const TRIAL_TIMEOUT_MS = 20_000;
const CGROUP_ROOT = "/sys/fs/cgroup";

/** Returns the cause, or undefined if nothing is short. Never rejects. */
export async function findShortage(): Promise<string | undefined> {
  const code = descriptorError();
  if (code === "EMFILE") return "its agent has reached its limit of open files";
  if (code === "ENFILE") return "its kernel has reached its limit of open files (fs.file-max)";
  // A fork of the agent is too costly to repeat without a reason, and the counters alone can mislead inside a container.
  if (freeProcessIds() >= FEW_PROCESSES || (await canFork())) return undefined;
  return "its agent has no free process ids (pids.max, kernel.pid_max, kernel.threads-max or ulimit -u)";
}

function descriptorError(): string | undefined {
  using opened = new DisposableStack();
  try {
    for (let count = 0; count < DESCRIPTORS; count += 1) opened.adopt(openSync("/dev/null", "r"), closeSync);
    return undefined;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code;
  }
}

/** A lower bound: each limit of the kernel is compared with the threads of the whole host. Infinity without /proc. */
function freeProcessIds(): number {
  const threads = Number(/\/(\d+) /.exec(read("/proc/loadavg"))?.[1] ?? 0);
  const ofUser = process.getuid?.() === 0 ? "" : (/^Max processes +(\S+)/m.exec(read("/proc/self/limits"))?.[1] ?? "");
  const limits = [read("/proc/sys/kernel/pid_max"), read("/proc/sys/kernel/threads-max"), ofUser];
  const inGroups = ownGroups().map((group) => limitOf(read(join(group, "pids.max"))) - Number(read(join(group, "pids.current"))));
  // The kernel does not reuse the first 300 ids.
  return Math.min(...limits.map((limit) => limitOf(limit) - threads - 300), ...inGroups);
}

/** The agent's group in the hierarchy with the pids controller, and those above it. */
function ownGroups(): string[] {
  const memberships = read("/proc/self/cgroup");
  const legacy = groupPath(memberships, "pids");
  const mount = legacy === undefined ? CGROUP_ROOT : join(CGROUP_ROOT, "pids");
  const groups = [mount];
  for (let path = legacy ?? groupPath(memberships, "") ?? "/"; path !== dirname(path); path = dirname(path)) groups.push(join(mount, path));
  return groups;
}

function limitOf(text: string): number {
  return /^\d/.test(text) ? Number(text) : Infinity;
}

function read(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}

function canFork(): Promise<boolean> {
  return runProgram("/bin/sh", ["-c", FORKS], { timeoutMs: TRIAL_TIMEOUT_MS, cwd: "/" }).then(
    () => true,
    (error: unknown) => !(error instanceof ProgramError) && (error as NodeJS.ErrnoException).code !== "EAGAIN",
  );
}
