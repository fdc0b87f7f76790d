/** A control group of the harness's own, of either version, that bounds the memory or the processor time of its processes. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Belongings } from "../belongings.ts";

const ROOT = "/sys/fs/cgroup";
const DEFAULT_PERIOD_US = 100_000;
const ENTER = 'echo "$$" > "$0/cgroup.procs" && exec "$@"';

export interface MemoryGroup {
  readonly path: string;
  /** What goes before a command line that is to run in it. */
  readonly enter: readonly string[];
}

/** Rejects with a system error where groups cannot be made. */
export async function makeMemoryGroup(name: string, mebibytes: number, belongings: Belongings): Promise<MemoryGroup> {
  const path = makeGroup("memory", name, belongings);
  writeFileSync(join(path, isUnified() ? "memory.max" : "memory.limit_in_bytes"), String(mebibytes * 2 ** 20));
  return { path, enter: ["/bin/sh", "-c", ENTER, path] };
}

/** Limits the processor time of a running process. */
export class CpuGroup {
  readonly #path: string;
  /** The harness's own group, to which processes return. */
  readonly #home: string;

  /** Throws a system error where groups cannot be made. */
  constructor(name: string, cores: number, belongings: Belongings) {
    this.#path = makeGroup("cpu", name, belongings);
    const rows = readFileSync("/proc/self/cgroup", "utf8")
      .trim()
      .split("\n")
      .map((line) => line.split(":"));
    const [, , ...own] = rows.find(([, controllers]) => controllers!.split(",").includes(isUnified() ? "" : "cpu"))!;
    this.#home = join(dirname(this.#path), own.join(":"));
    this.#setQuota(Math.round(cores * DEFAULT_PERIOD_US));
  }

  /** Moves this process into the group, and all others out of it. */
  holdOnly(pid: number | undefined): void {
    const members = readFileSync(join(this.#path, "cgroup.procs"), "utf8").split("\n").filter(Boolean).map(Number);
    for (const member of members) if (member !== pid) move(member, this.#home);
    if (pid !== undefined && !members.includes(pid)) move(pid, this.#path);
  }

  /** Also removes the quota, because a child that is being forked may stay behind. */
  release(): void {
    this.#setQuota(undefined);
    this.holdOnly(undefined);
  }

  #setQuota(microseconds: number | undefined): void {
    if (isUnified()) writeFileSync(join(this.#path, "cpu.max"), String(microseconds ?? "max"));
    else writeFileSync(join(this.#path, "cpu.cfs_quota_us"), String(microseconds ?? -1));
  }
}

function move(pid: number, group: string): void {
  try {
    writeFileSync(join(group, "cgroup.procs"), String(pid));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}

function isUnified(): boolean {
  return existsSync(join(ROOT, "cgroup.controllers"));
}

function makeGroup(controller: "cpu" | "memory", name: string, belongings: Belongings): string {
  const parent = isUnified() ? ROOT : join(ROOT, controller);
  if (!existsSync(join(parent, "cgroup.procs"))) throw new Error(`no ${controller} controller is mounted`);
  const path = join(parent, name);
  belongings.add({ kind: "controlGroup", path });
  mkdirSync(path, { recursive: true });
  if (isUnified()) writeFileSync(join(ROOT, "cgroup.subtree_control"), `+${controller}`);
  return path;
}
