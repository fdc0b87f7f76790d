import { randomBytes } from "node:crypto";
import { existsSync, readdirSync, readFileSync, rmdirSync } from "node:fs";
import { mkdir, readFile, rmdir, writeFile } from "node:fs/promises";
import { basename, dirname, join, relative } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { delay } from "../../../util/async/abort.ts";
import { runProgram, TOOL_TIMEOUT_MS } from "../../../util/programs/run-program.ts";
import type { RunLimits, RunUsage } from "../../../core/interfaces/containers.ts";
import {
  type CommonLimits,
  type GroupLimits,
  type Hierarchy,
  type MemoryController,
  members,
  ownGroup,
  PROCESSES,
  hierarchyStrategies,
} from "./hierarchies.ts";
import { isOfGroup } from "../host/process-identity.ts";
import { trafficOf } from "../statistics/traffic.ts";
import { usageOfAll } from "../statistics/usage.ts";

/** Processes that join groups within this time of each other share one kernel delay: see `anticipate`. */
const ANTICIPATED_MS = 20;
const REMOVAL_TRIES = 10;
const REMOVAL_PAUSE_MS = 20;
/** Child groups of a container's run: one for the container, which has the limits, and one for its runtime. */
const CONTAINER = "container";
const RUNTIME = "runtime";
/** The name prefix of a group that limits several runs together. Their own groups are inside it. */
const SHARED = "shared-";
/** Linux reserves major number 60 for local and experimental use. */
const NO_DEVICE = { name: "", major: 60, minor: 0 };
/** The greatest depth at which the root of a cgroup namespace is searched. */
const MAX_NAMESPACE_DEPTH = 8;
/** A script that moves its shell into the groups given as arguments. */
const JOIN = 'for group; do echo 0 > "$group/cgroup.procs" || exit; done';

export interface RuntimeGroups {
  /** The group that the runtime creates, relative to the cgroup mount point. */
  readonly path: string;
  /** The directory of that group, in the first hierarchy. */
  readonly directory: string;
  /** The groups that the runtime itself joins first. */
  readonly own: readonly string[];
  /** True for cgroup v2. */
  readonly isUnified: boolean;
}

/** The group of a command that is executed in a container. `name` has the format of `runc exec --cgroup`. */
export interface ExecGroup {
  readonly directory: string;
  readonly name: string;
}

/** The group of version 2 that has all sockets of a run, in itself or in its descendants. */
export interface SocketGroup {
  readonly directory: string;
  /** Its possible depths. Inside a cgroup namespace, older kernels count from the host's root, whose distance is unknown. */
  readonly levels: readonly number[];
}

/** The limit of a group that contains all runs, such as a systemd slice or the agent's own container. */
export interface OuterMemoryLimit {
  readonly limitBytes: number;
  readonly usedBytes: () => number;
}

/** A systemd unit whose control group is delegated to the agent. */
export interface DelegatedUnit {
  /** Relative to the cgroup mount point. */
  readonly path: string;
  /** The directories that a process joins to outlive the agent inside the unit, outside any run's limits. */
  readonly monitorGroups: readonly string[];
  /** Starts the unit unless it is running. */
  start(): Promise<void>;
  /** Moves a process into `monitorGroups`. Never rejects. */
  adopt(pid: number): Promise<void>;
}

export interface ParentGroupOptions {
  /** The CPU share of all runs together, relative to the rest of the host. */
  readonly cpus?: number;
  /** Where new groups are made. Groups that an earlier release made outside it are still found. */
  readonly unit?: DelegatedUnit | undefined;
  /** The memory reservation of all runs together. In cgroup v2, a group's reservation is capped by that of its parent. */
  readonly keptMemoryBytes?: number;
  /** Whether some devices are assigned exclusively to individual runs. */
  readonly givesDevices?: boolean;
}

/**
 * Manages a control group for each run, with cgroup v2 or v1, whichever the host has. Without one, only the process group contains a
 * task, and a process that starts its own session escapes a kill.
 */
export class ControlGroups {
  readonly #hierarchies: readonly Hierarchy[];
  /** The group of this process, or undefined if it is not visible. */
  readonly #own: string | undefined;
  readonly #common: CommonLimits;
  readonly unit: DelegatedUnit | undefined;
  /** Runs whose groups are not directly in the usual parent: in a shared group, or where an earlier release made them. */
  readonly #relocated = new Map<string, readonly Hierarchy[]>();
  /** Recreates the parent group after its unit was stopped. */
  readonly #reopen: () => Promise<unknown>;
  #reopening: Promise<void> | undefined;
  /** Serializes changes to the limits of shared groups. */
  #sharing: Promise<unknown> = Promise.resolve();
  /** The limits last applied to the runs of each shared group, by group name. */
  readonly #sharedBounds = new Map<string, RunLimits>();
  #anticipatedAt = -Infinity;

  private constructor(
    hierarchies: readonly Hierarchy[],
    own: string | undefined,
    common: CommonLimits,
    unit: DelegatedUnit | undefined,
    reopen: () => Promise<unknown>,
  ) {
    this.unit = unit;
    this.#reopen = reopen;
    this.#hierarchies = hierarchies;
    this.#own = own;
    this.#common = common;
  }

  /** Creates run groups below the group `name`. If this process cannot create groups, calls `onProblem` and returns undefined. */
  static async open(
    name: string,
    root = "/sys/fs/cgroup",
    onProblem: (problem: unknown) => void = () => {},
    common: CommonLimits = {},
    { givesDevices, unit, ...share }: ParentGroupOptions = {},
  ): Promise<ControlGroups | undefined> {
    let problem: unknown;
    for (const open of hierarchyStrategies(root, name, givesDevices, unit?.path)) {
      try {
        const reopen = (): Promise<void> => open().then(() => groups.resize("", share));
        const groups: ControlGroups = new ControlGroups(await open(), ownGroup(root), common, unit, reopen);
        await groups.#probe();
        await groups.resize("", share);
        groups.#findRuns(groups.#hierarchies);
        if (unit !== undefined) groups.#findRuns(groups.#hierarchies.map((each) => ({ ...each, parent: join(each.mount, name) })));
        return groups;
      } catch (error) {
        problem = error;
      }
    }
    onProblem(problem);
    return undefined;
  }

  /** Human-readable names of the enforced limits. */
  get enforces(): string[] {
    const supported = this.#hierarchies.flatMap(({ enforces }) => enforces);
    return supported.filter((limit) => limit !== PROCESSES || this.#common.processes !== undefined);
  }

  /**
   * Call this shortly before a process joins a group. The kernel delays a join by an RCU grace period, about 10 ms, and then lets
   * further joins through immediately for about as long. Rejoining our own group starts that delay early, so that it overlaps with
   * spawning the process. This affects only latency.
   */
  anticipate(): void {
    const last = this.#anticipatedAt;
    this.#anticipatedAt = performance.now();
    // In a burst of starts, each join already covers the delay of the next.
    if (this.#own === undefined || this.#anticipatedAt - last < ANTICIPATED_MS) return;
    writeFile(join(this.#own, "cgroup.procs"), String(process.pid)).catch(() => {});
  }

  /**
   * Creates the run's group if it is missing, and returns its directories, one per hierarchy. With `isContainer`, a child group gets the
   * limits, and this group only the run's share relative to other runs. Rejects with a system error, or as the unit's `start` does.
   */
  async create(runId: string, limits: GroupLimits, isContainer = false): Promise<string[]> {
    await this.#restoreParent();
    const own = isContainer ? shareOf(limits) : { ...this.#common, ...limits };
    return Promise.all(
      this.#of(runId).map(async ({ parent, limitFiles, memory }) => {
        const directory = join(parent, runId);
        await mkdir(directory, { recursive: true });
        for (const [file, value] of limitFiles(own)) await writeFile(join(directory, file), String(value));
        if (memory?.killsTogether !== undefined) await writeFile(join(directory, memory.killsTogether), "1");
        return directory;
      }),
    );
  }

  /**
   * Makes `create` put the run's group inside a shared one, which this makes if necessary. Returns and rejects as `share` does, and
   * as the unit's `start` does.
   */
  async joinShared(runId: string, sharedId: string, wanted: RunLimits): Promise<RunLimits> {
    this.#relocated.set(runId, inside(this.#hierarchies, SHARED + sharedId));
    await this.#restoreParent();
    await this.#createShared(sharedId);
    return this.share(sharedId, wanted);
  }

  /**
   * Sets the limits of a shared group, if it exists. As in Mesos, the memory limit is never lowered. Returns the limits that apply.
   * Rejects with a system error.
   */
  share(sharedId: string, wanted: RunLimits): Promise<RunLimits> {
    const result = this.#sharing.then(() => this.#share(SHARED + sharedId, wanted));
    this.#sharing = result.catch(() => {});
    return result;
  }

  /** Returns the id of the shared group that the run's group is in. */
  sharedIdOf(runId: string): string | undefined {
    const name = basename(this.#of(runId)[0]!.parent);
    return name.startsWith(SHARED) ? name.slice(SHARED.length) : undefined;
  }

  /** Returns the groups that the OCI runtime uses for a container's run. */
  forRuntime(runId: string): RuntimeGroups {
    const [{ mount, parent, isUnified = false }] = this.#of(runId) as [Hierarchy];
    // In cgroup v2, a group that limits its children cannot contain processes itself.
    const own = isUnified ? [join(parent, runId, RUNTIME)] : [];
    return { path: `/${relative(mount, join(parent, runId, CONTAINER))}`, directory: join(parent, runId, CONTAINER), own, isUnified };
  }

  /** Returns a child of the container's group, not yet created, that tracks all processes of a command executed in the container. */
  forExec(runId: string, name: string): ExecGroup {
    const [{ parent, isUnified }] = this.#of(runId) as [Hierarchy];
    return { directory: join(parent, runId, CONTAINER, name), name: isUnified === true ? name : `cpu:${name}` };
  }

  /** Kills all processes that the run's auxiliary command `name`, such as a check, has started. */
  killCommand(runId: string, name: string): void {
    for (const path of [join(runId, name), join(runId, CONTAINER, name)]) this.signal(path, "SIGKILL");
  }

  has(runId: string): boolean {
    return existsSync(join(this.#of(runId)[0]!.parent, runId));
  }

  get hasSocketGroups(): boolean {
    return this.#hierarchies.some(isVersion2);
  }

  /** Returns undefined if the group does not exist. */
  socketGroupOf(runId: string): SocketGroup | undefined {
    const { mount, parent } = this.#of(runId).find(isVersion2) ?? {};
    if (mount === undefined || parent === undefined) return undefined;
    const directory = join(parent, runId);
    if (!existsSync(directory)) return undefined;
    const depth = relative(mount, directory).split("/").length;
    // Only the host's root group lacks this file.
    const length = existsSync(join(mount, "cgroup.type")) ? MAX_NAMESPACE_DEPTH + 1 : 1;
    return { directory, levels: Array.from({ length }, (_, index) => depth + index) };
  }

  /** Changes the limits of an existing group. The kernel does not lower a memory limit below the current usage. */
  async resize(runId: string, wanted: GroupLimits): Promise<void> {
    const limits = { isBatch: false, ...wanted };
    const files = this.#of(runId).flatMap(({ parent, limitFiles }) => [
      ...limitFiles(shareOf(limits)).map(([file, value]) => [join(parent, runId, file), value] as const),
      ...limitFiles(limits).map(([file, value]) => [join(limitedGroup(parent, runId), file), value] as const),
    ]);
    for (const [file, value] of files) await writeLimit(file, value);
  }

  /** Returns the groups that a process must join to count towards the run's limits. */
  limitedBy(runId: string): string[] {
    return this.directoriesOf(runId).map((directory) => limitedGroup(dirname(directory), runId));
  }

  /** Returns the directories of an existing group. A group created by an older agent may be missing from some hierarchies. */
  directoriesOf(runId: string): string[] {
    return this.#of(runId)
      .map(({ parent }) => join(parent, runId))
      .filter((directory, i) => i === 0 || existsSync(directory));
  }

  /** Creates a child of the run's group, subject to the run's limits. Rejects with a system error, for example if the run's group is gone. */
  async createInner(runId: string, name: string): Promise<string[]> {
    const directories = this.directoriesOf(runId).map((directory) => join(directory, name));
    for (const directory of directories) {
      await mkdir(directory).catch((error: NodeJS.ErrnoException) => {
        if (error.code !== "EEXIST") throw error;
      });
    }
    return directories;
  }

  /**
   * Signals every process in the run's group, except the process group `alreadySignalled`. SIGKILL also reaches all child groups.
   * For a container, other signals go to the runtime, which forwards them.
   */
  signal(runId: string, signal: NodeJS.Signals, alreadySignalled?: number): void {
    const withRuntime = (group: string): string[] => [group, join(group, RUNTIME)];
    const processes = signal === "SIGKILL" ? this.processesIn(runId) : this.directoriesOf(runId).flatMap(withRuntime).flatMap(members);
    for (const pid of new Set(processes)) {
      if (alreadySignalled === undefined || !isOfGroup(pid, alreadySignalled)) {
        try {
          process.kill(pid, signal);
        } catch {
          // The process has already exited.
        }
      }
    }
  }

  /** Includes the processes of child groups. */
  processesIn(runId: string): number[] {
    return this.directoriesOf(runId).flatMap(withInnerGroups).flatMap(members);
  }

  /** Returns the run's memory limit in bytes if the kernel killed any of its processes for exceeding it, otherwise undefined. */
  exceededMemory(runId: string): number | undefined {
    const { parent, memory } = this.#memoryOf(runId);
    const reader = (group: string) => (file: string) => numbersIn(join(group, file));
    const own = reader(limitedGroup(parent, runId));
    const isExceeded = memory.isExceeded(own) || (this.sharedIdOf(runId) !== undefined && memory.isExceeded(own, reader(parent)));
    return isExceeded ? this.#memoryLimit(runId) : undefined;
  }

  /** Returns how many processes of the run the OOM killer has killed. */
  oomKills(runId: string): number {
    const { parent, memory } = this.#memoryOf(runId);
    return numbersIn(join(limitedGroup(parent, runId), memory.events)).get("oom_kill") ?? 0;
  }

  /** Returns how many bytes the run uses, without its page cache. */
  usedMemory(runId: string): number {
    const { parent, memory } = this.#memoryOf(runId);
    const read = (file: string): ReadonlyMap<string, number> => numbersIn(join(limitedGroup(parent, runId), file));
    // Most of a leak's memory is in swap, if the host has any.
    return memory.used(read) + memory.swapped(read);
  }

  /** Whether the OOM killer has killed a process of the run or of its runtime, for whatever limit. */
  hasOomKill(runId: string): boolean {
    const { parent, memory } = this.#memoryOf(runId);
    return this.oomKills(runId) > 0 || (numbersIn(join(parent, runId, memory.events)).get("oom_kill") ?? 0) > 0;
  }

  outerMemoryLimits(): OuterMemoryLimit[] {
    const { mount, parent, memory } = this.#hierarchies.find((each) => each.memory !== undefined)!;
    const names = relative(mount, parent).split("/");
    return [mount, ...names.map((_, index) => join(mount, ...names.slice(0, index + 1)))].flatMap((group) => {
      const limitBytes = numbersIn(join(group, memory!.limit)).get("") ?? Infinity;
      return Number.isSafeInteger(limitBytes) ? { limitBytes, usedBytes: () => memory!.used((file) => numbersIn(join(group, file))) } : [];
    });
  }

  /** Returns the usage of the run's group. Values that the group does not account for are summed over its processes. */
  usage(runId: string): RunUsage {
    const pids = this.#of(runId).flatMap(({ parent }) => withInnerGroups(limitedGroup(parent, runId)).flatMap(members));
    const counted = this.#of(runId).map(({ parent, usage }) => usage((file) => numbersIn(join(limitedGroup(parent, runId), file))));
    // Use the lowest pid: the container's first process is in the assigned network namespace, while its children may create others.
    const traffic = pids.length === 0 ? {} : trafficOf(pids.reduce((first, pid) => Math.min(first, pid)));
    return Object.assign(usageOfAll([...new Set(pids)]), traffic, ...counted) as RunUsage;
  }

  /** Kills the processes that remain in child groups of the run's group. */
  killInner(runId: string): void {
    for (const directory of this.directoriesOf(runId)) for (const name of innerGroups(directory)) this.signal(join(runId, name), "SIGKILL");
  }

  /** Rejects with EBUSY while the group or a child group contains a process. */
  async remove(runId: string): Promise<void> {
    const [{ mount, parent, isUnified }] = this.#of(runId) as [Hierarchy];
    // A runtime creates groups in every hierarchy of the host, and tasks with the permission can create child groups.
    const mounts = isUnified === true ? [mount] : readdirSync(dirname(mount)).map((name) => join(dirname(mount), name));
    const isShared = this.sharedIdOf(runId) !== undefined;
    for (const each of mounts) {
      for (const group of withInnerGroups(join(each, relative(mount, parent), runId)).toReversed()) {
        // In version 1 a removed group lingers in the scheduler, and its CPU limit would keep the shared one from being lowered.
        const quota = join(group, "cpu.cfs_quota_us");
        if (isShared && existsSync(quota)) await writeFile(quota, "-1").catch(() => {});
        await removeGroup(group);
      }
    }
    this.#relocated.delete(runId);
    if (!isShared || [...this.#relocated.values()].some(([first]) => first!.parent === parent)) return;
    this.#sharedBounds.delete(basename(parent));
    // Remove it synchronously, so that no other run can be joining it.
    for (const each of mounts) removeIfEmpty(join(each, relative(mount, parent)));
  }

  /** Returns the hierarchies whose `parent` holds the run's group. `path` is a run id, or leads from it to an inner group. */
  #of(path: string): readonly Hierarchy[] {
    return this.#relocated.get(path.split("/", 1)[0]!) ?? this.#hierarchies;
  }

  /** Remembers the groups below these parents that are not in the usual place. */
  #findRuns(hierarchies: readonly Hierarchy[]): void {
    for (const name of innerGroups(hierarchies[0]!.parent)) {
      if (name.startsWith(SHARED)) this.#findRuns(inside(hierarchies, name));
      else if (hierarchies !== this.#hierarchies) this.#relocated.set(name, hierarchies);
    }
  }

  async #restoreParent(): Promise<void> {
    const { unit } = this;
    if (unit !== undefined && !existsSync(this.#hierarchies[0]!.parent)) {
      this.#reopening ??= (async () => {
        await unit.start();
        await this.#reopen();
      })().finally(() => (this.#reopening = undefined));
    }
    await this.#reopening;
  }

  async #createShared(sharedId: string): Promise<void> {
    for (const { parent, isUnified, memory } of this.#hierarchies) {
      const directory = join(parent, SHARED + sharedId);
      await mkdir(directory, { recursive: true });
      if (memory?.killsTogether !== undefined) await writeFile(join(directory, memory.killsTogether), "1");
      if (isUnified !== true) continue;
      const controllers = (await readFile(join(directory, "cgroup.controllers"), "latin1")).trim().split(" ");
      await writeFile(join(directory, "cgroup.subtree_control"), controllers.map((name) => `+${name}`).join(" "));
    }
  }

  async #share(name: string, wanted: RunLimits): Promise<RunLimits> {
    const { cpuLimit = Infinity } = wanted;
    const memoryBytes = Math.max(wanted.memoryBytes ?? Infinity, this.#memoryLimit(name) ?? 0);
    const bounds = { cpuLimit, memoryBytes };
    if (!isDeepStrictEqual(bounds, this.#sharedBounds.get(name))) {
      // Its runs get the same bounds, because a program reads only those of its own group.
      const runs = innerGroups(join(this.#hierarchies[0]!.parent, name)).flatMap((runId) => [join(name, runId), join(name, runId, CONTAINER)]);
      const set = async (group: string): Promise<void> => {
        for (const { parent, limitFiles } of this.#hierarchies) {
          for (const [file, value] of limitFiles(bounds)) await writeLimit(join(parent, group, file), value);
        }
      };
      // Version 1 rejects a CPU limit above that of the parent, so a lower one is set from the inside and a higher one from the outside.
      for (const group of runs.toReversed()) await set(group).catch(() => {});
      for (const group of [name, ...runs]) await set(group);
      if (this.has(name)) this.#sharedBounds.set(name, bounds);
    }
    await this.resize(name, shareOf(wanted));
    return { ...wanted, ...bounds };
  }

  #memoryOf(runId: string): { readonly parent: string; readonly memory: MemoryController } {
    const { parent, memory } = this.#of(runId).find((each) => each.memory !== undefined)!;
    return { parent, memory: memory! };
  }

  #memoryLimit(runId: string): number | undefined {
    const { parent, memory } = this.#memoryOf(runId);
    const limit = numbersIn(join(limitedGroup(parent, runId), memory.limit)).get("");
    // An unlimited group has "max", or a number larger than any memory size.
    return Number.isSafeInteger(limit) ? limit : undefined;
  }

  /** Moves a process into a group with limits, which is the only way to find out whether that is permitted. */
  async #probe(): Promise<void> {
    const name = `trial-${randomBytes(8).toString("hex")}`;
    this.anticipate();
    try {
      const directories = await this.create(name, { cpus: 1, memoryBytes: 2 ** 30, devices: { own: [], withheld: [NO_DEVICE] } });
      await runProgram("/bin/sh", ["-c", JOIN, "sh", ...directories], { timeoutMs: TOOL_TIMEOUT_MS });
    } finally {
      await this.remove(name);
    }
  }
}

/** Ignores the errors for a group that is gone, and for a memory limit below the current usage. */
async function writeLimit(file: string, value: number | string): Promise<void> {
  await writeFile(file, String(value), { flag: "r+" }).catch((error: NodeJS.ErrnoException) => {
    if (!["ENOENT", "ENODEV", "EBUSY"].includes(error.code ?? "")) throw error;
  });
}

function isVersion2({ isUnified, isHybrid }: Hierarchy): boolean {
  return isUnified === true || isHybrid === true;
}

function inside(hierarchies: readonly Hierarchy[], name: string): Hierarchy[] {
  return hierarchies.map((each) => ({ ...each, parent: join(each.parent, name) }));
}

function removeIfEmpty(directory: string): void {
  try {
    rmdirSync(directory);
  } catch {
    // Not every hierarchy has it.
  }
}

/** Returns the group that has the run's limits. */
function limitedGroup(parent: string, runId: string): string {
  const container = join(parent, runId, CONTAINER);
  return existsSync(container) ? container : join(parent, runId);
}

/** Selects the values that must also be set on the run's group, because those of a container's group count only among its siblings. */
function shareOf({ cpus, keptMemoryBytes, isBatch }: RunLimits): RunLimits {
  return {
    ...(cpus !== undefined && { cpus }),
    ...(keptMemoryBytes !== undefined && { keptMemoryBytes }),
    ...(isBatch !== undefined && { isBatch }),
  };
}

/** Retries, because killed processes take a moment to leave the group. */
async function removeGroup(directory: string): Promise<void> {
  for (let tries = 1; ; tries += 1) {
    try {
      return await rmdir(directory);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === "ENOENT") return;
      if (code !== "EBUSY" || tries === REMOVAL_TRIES) throw error;
    }
    await delay(REMOVAL_PAUSE_MS);
  }
}

/** Lists a group and its descendants, parents first. */
function withInnerGroups(directory: string): string[] {
  return [directory, ...innerGroups(directory).flatMap((name) => withInnerGroups(join(directory, name)))];
}

function innerGroups(directory: string): string[] {
  try {
    return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => (entry.isDirectory() ? [entry.name] : []));
  } catch {
    return [];
  }
}

/** Parses a file of a group as `ReadNumbers` describes. */
export function numbersIn(file: string): ReadonlyMap<string, number> {
  try {
    return new Map(
      [...readFileSync(file, "latin1").matchAll(/^(?:(\w+) )?(?:.* total=)?(\d+)$/gm)].map(([, name = "", value]) => [name, Number(value)]),
    );
  } catch {
    return new Map();
  }
}
