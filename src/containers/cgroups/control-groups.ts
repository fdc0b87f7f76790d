import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, readdirSync, readFileSync, rmdirSync } from "node:fs";
import { mkdir, readFile, rmdir, writeFile } from "node:fs/promises";
import { basename, dirname, join, relative } from "node:path";
import { isDeepStrictEqual, promisify } from "node:util";
import { delay } from "../../async/abort.ts";
import type { RunLimits, RunUsage } from "../../ports/containers.ts";
import {
  type CommonLimits,
  type GroupLimits,
  type Hierarchy,
  type MemoryController,
  members,
  ownGroup,
  PROCESSES,
  waysToHierarchies,
} from "./hierarchies.ts";
import { isOfGroup } from "../host/process-identity.ts";
import { trafficOf } from "../statistics/traffic.ts";
import { usageOfAll } from "../statistics/usage.ts";

/** Those who join within this time of one another wait once. */
const ANTICIPATED_MS = 20;
const REMOVAL_TRIES = 10;
const REMOVAL_PAUSE_MS = 20;
/** Within the group of a run that is a container: that of the container, with the limits, and that of its runtime. */
const CONTAINER = "container";
const RUNTIME = "runtime";
/** Begins the name of a group that limits several runs together. Their own groups are inside it. */
const SHARED = "shared-";
/** Of the numbers that Linux leaves to whoever tries something. */
const NO_DEVICE = { name: "", major: 60, minor: 0 };
/** A shell that does it joins these groups. */
const JOIN = 'for group; do echo 0 > "$group/cgroup.procs" || exit; done';

export interface RuntimeGroups {
  /** That which it is to make, from where groups are mounted. */
  readonly path: string;
  /** The directory of that group, in the first hierarchy. */
  readonly directory: string;
  /** Those that it goes into first itself. */
  readonly own: readonly string[];
  /** Of version 2. */
  readonly isUnified: boolean;
}

/** As a runtime takes it. */
export interface VisitorGroup {
  readonly directory: string;
  readonly name: string;
}

/** A systemd unit whose control group is ours to manage. */
export interface DelegatedUnit {
  /** Relative to where groups are mounted. */
  readonly path: string;
  /** The directories that a process joins to outlive the agent inside the unit, outside any run's limits. */
  readonly monitorGroups: readonly string[];
  /** Starts the unit unless it is running. */
  start(): Promise<void>;
  /** Moves a process into `monitorGroups`. Never rejects. */
  adopt(pid: number): Promise<void>;
}

export interface SharedAmongRuns {
  /** Their share of the processors against the rest of the host. */
  readonly cpus?: number;
  /** Where new groups are made. Groups that an earlier release made outside it are still found. */
  readonly unit?: DelegatedUnit | undefined;
  /** What they keep together: in version 2 no group keeps memory that the one around it does not. */
  readonly keptMemoryBytes?: number;
  /** Some devices are for single runs. */
  readonly givesDevices?: boolean;
}

/**
 * A control group for each run, of version 2 or 1, whichever the host has. Without one a task is only as tame as its
 * process group: what starts a session of its own escapes a kill.
 */
export class ControlGroups {
  readonly #hierarchies: readonly Hierarchy[];
  /** The group this very process is in; undefined where that is not to be seen. */
  readonly #own: string | undefined;
  readonly #common: CommonLimits;
  readonly unit: DelegatedUnit | undefined;
  /** Runs whose groups are not directly in the usual parent: in a shared group, or where an earlier release made them. */
  readonly #elsewhere = new Map<string, readonly Hierarchy[]>();
  /** Makes the parent again after its unit was stopped. */
  readonly #reopen: () => Promise<unknown>;
  #reopening: Promise<void> | undefined;
  /** Limits of shared groups change one at a time. */
  #sharing: Promise<unknown> = Promise.resolve();
  /** By the name of a shared group: the bounds that its runs were last given. */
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

  /** Groups will be made inside the group `name`. Undefined where this process may not make any, and `onProblem` is told why. */
  static async open(
    name: string,
    root = "/sys/fs/cgroup",
    onProblem: (problem: unknown) => void = () => {},
    common: CommonLimits = {},
    { givesDevices, unit, ...share }: SharedAmongRuns = {},
  ): Promise<ControlGroups | undefined> {
    let problem: unknown;
    for (const open of waysToHierarchies(root, name, givesDevices, unit?.path)) {
      try {
        const reopen = (): Promise<void> => open().then(() => groups.resize("", share));
        const groups: ControlGroups = new ControlGroups(await open(), ownGroup(root), common, unit, reopen);
        await groups.#tryOut();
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

  /** The limits that are enforced, for people. */
  get enforces(): string[] {
    const able = this.#hierarchies.flatMap(({ enforces }) => enforces);
    return able.filter((limit) => limit !== PROCESSES || this.#common.processes !== undefined);
  }

  /**
   * A process is about to join a group. The kernel lets it do so only once all processors have passed a quiet moment,
   * some 10 ms later, and for about as long lets others follow at once. Asking early, by joining the group we are in,
   * lets that pass while the process is made. Without effect on anything but time.
   */
  anticipate(): void {
    const last = this.#anticipatedAt;
    this.#anticipatedAt = performance.now();
    // When many are on their way, each is ahead of the next.
    if (this.#own === undefined || this.#anticipatedAt - last < ANTICIPATED_MS) return;
    writeFile(join(this.#own, "cgroup.procs"), String(process.pid)).catch(() => {});
  }

  /**
   * The directories of the run's group, one per hierarchy. Making it again keeps it. `isContainer`: a group within it will have
   * the limits, and this one only its share among other runs. Rejects with a system error, or as the unit's `start` does.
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
    this.#elsewhere.set(runId, inside(this.#hierarchies, SHARED + sharedId));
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

  /** For the runtime of a run that is a container. */
  forRuntime(runId: string): RuntimeGroups {
    const [{ mount, parent, isUnified = false }] = this.#of(runId) as [Hierarchy];
    // A group of version 2 that limits others can hold no process itself.
    const own = isUnified ? [join(parent, runId, RUNTIME)] : [];
    return { path: `/${relative(mount, join(parent, runId, CONTAINER))}`, directory: join(parent, runId, CONTAINER), own, isUnified };
  }

  /** For a command beside those of a container, so that all that it starts is known: a group to be made within that of the container, and its name there. */
  forVisitor(runId: string, name: string): VisitorGroup {
    const [{ parent, isUnified }] = this.#of(runId) as [Hierarchy];
    return { directory: join(parent, runId, CONTAINER, name), name: isUnified === true ? name : `cpu:${name}` };
  }

  /** Ends all that a command beside those of a run has started. */
  endBeside(runId: string, name: string): void {
    for (const path of [join(runId, name), join(runId, CONTAINER, name)]) this.signal(path, "SIGKILL");
  }

  has(runId: string): boolean {
    return existsSync(join(this.#of(runId)[0]!.parent, runId));
  }

  /** Other limits for a group that is there. The kernel takes no memory that is in use. */
  async resize(runId: string, limits: GroupLimits): Promise<void> {
    const files = this.#of(runId).flatMap(({ parent, limitFiles }) => [
      ...limitFiles(shareOf(limits)).map(([file, value]) => [join(parent, runId, file), value] as const),
      ...limitFiles(limits).map(([file, value]) => [join(limitedGroup(parent, runId), file), value] as const),
    ]);
    for (const [file, value] of files) await writeLimit(file, value);
  }

  /** Where what joins a run counts towards its limits. */
  limitedBy(runId: string): string[] {
    return this.directoriesOf(runId).map((directory) => limitedGroup(dirname(directory), runId));
  }

  /** The directories of a group that is there. One that an older agent made need not be in every hierarchy. */
  directoriesOf(runId: string): string[] {
    return this.#of(runId)
      .map(({ parent }) => join(parent, runId))
      .filter((directory, i) => i === 0 || existsSync(directory));
  }

  /** Of a group within the run's, which has its limits. Rejects with a system error, as where the run has no group any more. */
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
   * To everything in the run's group, but for this process group, if one is named: it has the signal already. What lies in
   * groups within is ended with it; of a container the runtime passes on any other signal.
   */
  signal(runId: string, signal: NodeJS.Signals, told?: number): void {
    const withRuntime = (group: string): string[] => [group, join(group, RUNTIME)];
    const processes = signal === "SIGKILL" ? this.processesIn(runId) : this.directoriesOf(runId).flatMap(withRuntime).flatMap(members);
    for (const pid of new Set(processes)) {
      if (told === undefined || !isOfGroup(pid, told)) {
        try {
          process.kill(pid, signal);
        } catch {
          // It ended meanwhile.
        }
      }
    }
  }

  /** Also those in groups within the run's. */
  processesIn(runId: string): number[] {
    return this.directoriesOf(runId).flatMap(withInnerGroups).flatMap(members);
  }

  /** The run's memory limit in bytes, if the kernel ended any of its processes for that; else undefined. */
  exceededMemory(runId: string): number | undefined {
    const { parent, memory } = this.#memoryOf(runId);
    const reader = (group: string) => (file: string) => numbersIn(join(group, file));
    const own = reader(limitedGroup(parent, runId));
    const isExceeded = memory.isExceeded(own) || (this.sharedIdOf(runId) !== undefined && memory.isExceeded(own, reader(parent)));
    return isExceeded ? this.#memoryLimit(runId) : undefined;
  }

  /** How many processes of the run the OOM killer has ended. */
  oomKills(runId: string): number {
    const { parent, memory } = this.#memoryOf(runId);
    return numbersIn(join(limitedGroup(parent, runId), memory.events)).get("oom_kill") ?? 0;
  }

  /** Of everything in the run's group: what the kernel counts there, and the rest by its processes. */
  usage(runId: string): RunUsage {
    const pids = this.#of(runId).flatMap(({ parent }) => withInnerGroups(limitedGroup(parent, runId)).flatMap(members));
    const counted = this.#of(runId).map(({ parent, usage }) => usage((file) => numbersIn(join(limitedGroup(parent, runId), file))));
    // A container begins in the network that it was given; what it starts may make others.
    const traffic = pids.length === 0 ? {} : trafficOf(pids.reduce((first, pid) => Math.min(first, pid)));
    return Object.assign(usageOfAll([...new Set(pids)]), traffic, ...counted) as RunUsage;
  }

  /** Ends what is left in groups within the run's. */
  endInner(runId: string): void {
    for (const directory of this.directoriesOf(runId)) for (const name of innerGroups(directory)) this.signal(join(runId, name), "SIGKILL");
  }

  /** Rejects with EBUSY while anything runs in it, or in a group within it. */
  async remove(runId: string): Promise<void> {
    const [{ mount, parent, isUnified }] = this.#of(runId) as [Hierarchy];
    // A runtime makes groups in every hierarchy that the host has, and tasks that may do so make some in theirs.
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
    this.#elsewhere.delete(runId);
    if (!isShared || [...this.#elsewhere.values()].some(([first]) => first!.parent === parent)) return;
    this.#sharedBounds.delete(basename(parent));
    // Synchronously, so that no other run is on its way into it.
    for (const each of mounts) removeIfEmpty(join(each, relative(mount, parent)));
  }

  /** Returns the hierarchies whose `parent` holds the run's group. `path` is a run id, or leads from it to an inner group. */
  #of(path: string): readonly Hierarchy[] {
    return this.#elsewhere.get(path.split("/", 1)[0]!) ?? this.#hierarchies;
  }

  /** Remembers the groups below these parents that are not in the usual place. */
  #findRuns(hierarchies: readonly Hierarchy[]): void {
    for (const name of innerGroups(hierarchies[0]!.parent)) {
      if (name.startsWith(SHARED)) this.#findRuns(inside(hierarchies, name));
      else if (hierarchies !== this.#hierarchies) this.#elsewhere.set(name, hierarchies);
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
    // Without one it is a word, or a number larger than any memory.
    return Number.isSafeInteger(limit) ? limit : undefined;
  }

  /** Puts a process into a group with limits: whether that is allowed shows in nothing else. */
  async #tryOut(): Promise<void> {
    const name = `trial-${randomBytes(8).toString("hex")}`;
    this.anticipate();
    try {
      const directories = await this.create(name, { cpus: 1, memoryBytes: 2 ** 30, devices: { own: [], withheld: [NO_DEVICE] } });
      await promisify(execFile)("/bin/sh", ["-c", JOIN, "sh", ...directories]);
    } finally {
      await this.remove(name);
    }
  }
}

/** The group may be gone, and the kernel takes no memory that is in use. */
async function writeLimit(file: string, value: number | string): Promise<void> {
  await writeFile(file, String(value), { flag: "r+" }).catch((error: NodeJS.ErrnoException) => {
    if (!["ENOENT", "ENODEV", "EBUSY"].includes(error.code ?? "")) throw error;
  });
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

/** That which has the run's limits. */
function limitedGroup(parent: string, runId: string): string {
  const container = join(parent, runId, CONTAINER);
  return existsSync(container) ? container : join(parent, runId);
}

/** Of a container that is to have its due among other runs, as its own group counts only within that of its run. */
function shareOf({ cpus, keptMemoryBytes }: RunLimits): RunLimits {
  return { ...(cpus !== undefined && { cpus }), ...(keptMemoryBytes !== undefined && { keptMemoryBytes }) };
}

/** What was killed takes a moment to be gone. */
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

/** Each before those that lie in it. */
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

/** Of a file in a group, as `ReadNumbers` says. */
export function numbersIn(file: string): ReadonlyMap<string, number> {
  try {
    return new Map(
      [...readFileSync(file, "latin1").matchAll(/^(?:(\w+) )?(?:.* total=)?(\d+)$/gm)].map(([, name = "", value]) => [name, Number(value)]),
    );
  } catch {
    return new Map();
  }
}
