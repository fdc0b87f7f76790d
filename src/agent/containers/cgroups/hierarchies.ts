/** Finds where control groups can be created, and maps limits and usage to the files of cgroup v2 and v1. */
import { existsSync, readFileSync } from "node:fs";
import { access, mkdir, readFile, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { MesarchError } from "../../../util/base/errors.ts";
import type { RunLimits, RunUsage } from "../../../core/interfaces/containers.ts";
import type { Device, RunDevices } from "../host/gpus.ts";
import { TICKS_PER_SECOND } from "../host/process-identity.ts";

type Setting = readonly [file: string, value: number | string];

/** Limits that are the same for every run on a host. */
export interface CommonLimits {
  /** The maximum number of processes and threads. */
  readonly processes?: number | undefined;
  /** If false, memory beyond a run's limit is not swapped out. */
  readonly swaps?: boolean;
}

export interface GroupLimits extends RunLimits, CommonLimits {
  readonly devices?: RunDevices | undefined;
}

/** One cgroup hierarchy: the parent of the runs' groups, and the files that hold their limits. */
export interface Hierarchy {
  readonly mount: string;
  /** True for cgroup v2. */
  readonly isUnified?: true;
  /** True for the cgroup v2 hierarchy that a host with version 1 mounts without controllers. */
  readonly isHybrid?: true;
  readonly parent: string;
  /** Human-readable names of the limits that this hierarchy enforces. */
  readonly enforces: readonly string[];
  limitFiles(limits: GroupLimits): Setting[];
  /** Only the hierarchy with the memory controller has it. */
  readonly memory?: MemoryController;
  /** Computes a group's usage from its files. */
  usage(read: ReadNumbers): RunUsage;
}

export interface MemoryController {
  /** The file with the limit. */
  readonly limit: string;
  /** The file that counts `oom_kill`. */
  readonly events: string;
  /** The switch that makes an OOM kill end all processes of a group. Version 1 has none. */
  readonly killsTogether?: string;
  /** Whether the kernel killed a process of a group because of the limit of `limiting`, which defaults to the group itself. */
  isExceeded(read: ReadNumbers, limiting?: ReadNumbers): boolean;
  /** Returns the bytes of a group and its children that the kernel cannot drop: anonymous memory, and shared memory including tmpfs. */
  used(read: ReadNumbers): number;
  /** Returns the bytes of a group and its children that are in swap. */
  swapped(read: ReadNumbers): number;
}

/**
 * Reads the numbers of a file by name. A line with several numbers yields its `total`, and a number without a name has the key "".
 * A missing file yields an empty map.
 */
export type ReadNumbers = (file: string) => ReadonlyMap<string, number>;

/** The period over which `cpuLimit` is enforced, in microseconds. This is the kernel's default. */
export const PERIOD_US = 100_000;
/** The smallest quota that the kernel accepts. */
const MIN_QUOTA_US = 1_000;
/** The kernel rejects a larger quota, which would look like a failure of the host. */
const MAX_QUOTA_US = 2 ** 44 - 1;
const PROCESSOR = ["cpu shares", "cpu limits"];
export const PROCESSES = "processes";
export const GPUS = "gpus";
export const SOFT_LIMITS = "soft memory limits";
/** Version 2 has this file since Linux 4.19. */
export const OOM_GROUP = "memory.oom.group";
const IDLE = "cpu.idle";
/** Exists only in cgroup v1. */
const SOFT_LIMIT_FILE = "memory.soft_limit_in_bytes";
/** More bytes than any host has, but fewer than the number that stands for no limit. */
const HARMLESS_LIMIT = 2 ** 52;

/**
 * Returns strategies that open the hierarchies for groups below the group `name`, best first. Each rejects if it does not work here.
 * `givesDevices` adds the devices controller if possible. `within` is the path of a group delegated by systemd; no other group is then used.
 */
export function hierarchyStrategies(root: string, name: string, givesDevices = false, within = ""): (() => Promise<Hierarchy[]>)[] {
  if (!isUnified(root)) {
    // A controller that is not mounted must not become a plain directory.
    const others = ["pids", ...(givesDevices ? ["devices"] : []), "blkio"].filter((each) => existsSync(join(root, each, "cgroup.procs")));
    return [...others.keys(), others.length].toReversed().map((count) => () => openLegacy(root, join(within, name), others.slice(0, count)));
  }
  const openers = [
    (counts: boolean) => openUnified(root, join(root, within), name, counts),
    ...(within === "" ? [(counts: boolean) => openBelowOwnGroup(ownGroup(root), name, counts, root)] : []),
  ];
  // Not every host has the pids controller.
  return openers.flatMap((open) => [() => open(true), () => open(false)]);
}

/** Returns the group of this process in the hierarchy with the `cpu` controller, or undefined if it is not visible. */
export function ownGroup(root: string): string | undefined {
  const mounted = isUnified(root) ? root : join(root, "cpu");
  const path = groupPath(readFileSync("/proc/self/cgroup", "latin1"), isUnified(root) ? "" : "cpu") ?? "";
  // The root of the mount may differ from the root of that path.
  return [join(mounted, path), mounted].find((directory) => members(directory).includes(process.pid));
}

/** Extracts a group's path from the text of /proc/PID/cgroup, where one line can list several controllers. */
export function groupPath(text: string, controller: string): string | undefined {
  return [...text.matchAll(/^\d+:([^:]*):(.*)$/gm)].find(([, controllers = ""]) => controllers.split(",").includes(controller))?.[2];
}

/** The processes in a group. */
export function members(directory: string): number[] {
  try {
    // A process outside our pid namespace is listed as 0, and signalling pid 0 would signal our own process group.
    return readFileSync(join(directory, "cgroup.procs"), "latin1").split("\n").map(Number).filter(Boolean);
  } catch {
    return [];
  }
}

/**
 * Opens a hierarchy below the agent's own group, the only place allowed in a container and under systemd's `Delegate=`. A group that
 * limits its children cannot contain processes, so its processes are first moved to a leaf.
 */
export async function openBelowOwnGroup(own: string | undefined, name: string, countsProcesses: boolean, root = own ?? ""): Promise<Hierarchy[]> {
  if (own === undefined) throw new Error("the control group of the agent is not visible");
  // systemd starts the next process in that group, which the kernel refuses while limited groups exist below it (status 219/CGROUP).
  if (own.endsWith(".service")) {
    throw new MesarchError("refused", `limits below ${basename(own)} would keep systemd from restarting it while tasks run`, {
      remedy: `Run the agent as root, or add DelegateSubgroup=${name}-agent to the unit, which needs systemd 254.`,
    });
  }
  const leafName = `${name}-agent`;
  const base = basename(own) === leafName ? dirname(own) : own;
  const leaf = join(base, leafName);
  await mkdir(leaf).catch(ignoreExisting);
  // The process may have exited. If it cannot be moved, the next step fails.
  for (const pid of members(base)) await writeFile(join(leaf, "cgroup.procs"), String(pid)).catch(() => {});
  return openUnified(root, base, name, countsProcesses);
}

async function openUnified(root: string, base: string, name: string, countsProcesses: boolean): Promise<Hierarchy[]> {
  const parent = join(base, name);
  const controllers = `+cpu +memory${countsProcesses ? " +pids" : ""}`;
  const control = async (directory: string): Promise<void> => {
    // The io controller is optional, and is not always delegated.
    await writeFile(join(directory, "cgroup.subtree_control"), "+io").catch(() => {});
    await writeFile(join(directory, "cgroup.subtree_control"), controllers);
  };
  await control(base);
  await mkdir(parent).catch(ignoreExisting);
  await control(parent);
  const weights = ["io.weight", "io.bfq.weight"].filter((file) => existsSync(join(parent, file)));
  const weighProcessor = processorWeight(parent, "cpu.weight", weightOf);
  const countsSwap = existsSync(join(parent, "memory.swap.max"));
  return [
    {
      mount: root,
      isUnified: true,
      parent,
      enforces: [...PROCESSOR, "memory", SOFT_LIMITS, ...(countsProcesses ? [PROCESSES] : [])],
      memory: {
        limit: "memory.max",
        events: "memory.events",
        ...(existsSync(join(parent, OOM_GROUP)) && { killsTogether: OOM_GROUP }),
        // The local file, where the kernel has it, leaves out the limits of groups that the task made itself.
        isExceeded: (read, limiting = read) =>
          arePositive(read("memory.events"), "oom_kill") && arePositive(limiting("memory.events"), "oom") && limiting("memory.events.local").get("oom") !== 0,
        used: (read) => unifiedResidentBytes(read("memory.stat")) ?? 0,
        swapped: (read) => read("memory.swap.current").get("") ?? 0,
      },
      limitFiles: ({ cpus, isBatch, cpuLimit, memoryBytes, keptMemoryBytes, swaps, processes }) => [
        ...weighProcessor(cpus, isBatch),
        ...weights.flatMap((file) => diskWeight(file, cpus, isBatch)),
        ...settings(cpuLimit, (limit) => [["cpu.max", `${Number.isFinite(limit) ? quotaOf(limit) : "max"} ${PERIOD_US}`]]),
        ...settings(memoryBytes, (max) => [["memory.max", Number.isFinite(max) ? max : "max"]]),
        ...settings(keptMemoryBytes, (reserved) => [["memory.low", reserved]]),
        ...(swaps === false && countsSwap ? [["memory.swap.max", 0] as const] : []),
        ...settings(countsProcesses ? processes : undefined, (max) => [["pids.max", max]]),
      ],
      usage: (read) => {
        const [cpu, memory] = [read("cpu.stat"), read("memory.stat")];
        const [total, swapped] = [read("memory.current").get(""), read("memory.swap.current").get("")];
        return {
          ...seconds("cpusUserTimeSecs", cpu.get("user_usec"), 1e6),
          ...seconds("cpusSystemTimeSecs", cpu.get("system_usec"), 1e6),
          ...throttling(cpu, "throttled_usec", 1e6),
          ...bytes("memTotalBytes", total),
          ...bytes("memTotalMemswBytes", total === undefined || swapped === undefined ? undefined : total + swapped),
          ...bytes("memKmemUsageBytes", memory.get("kernel")),
          ...bytes("memKmemTcpUsageBytes", memory.get("sock")),
          ...bytes("memPeakBytes", read("memory.peak").get("")),
          ...seconds("memStalledTimeSecs", read("memory.pressure").get("some"), 1e6),
          ...bytes("memRssBytes", unifiedResidentBytes(memory)),
          ...bytes("memAnonBytes", memory.get("anon")),
          ...bytes("memFileBytes", memory.get("file")),
          ...bytes("memCacheBytes", memory.get("file")),
          ...bytes("memMappedFileBytes", memory.get("file_mapped")),
          ...bytes("memSwapBytes", swapped),
          ...bytes("memUnevictableBytes", memory.get("unevictable")),
        };
      },
    },
  ];
}

async function openLegacy(root: string, name: string, others: readonly string[]): Promise<Hierarchy[]> {
  const controllers = ["cpu", "memory", ...others];
  for (const controller of controllers) await access(join(root, controller, "cgroup.procs"));
  const [cpu, memory] = controllers.map((controller) => join(root, controller, name));
  for (const controller of controllers) await mkdir(join(root, controller, name)).catch(ignoreExisting);
  const weighProcessor = processorWeight(cpu!, "cpu.shares", sharesOf);
  const hasSoftLimit = await supportsSoftLimit(join(memory!, SOFT_LIMIT_FILE));
  return [
    {
      mount: join(root, "cpu"),
      parent: cpu!,
      enforces: PROCESSOR,
      limitFiles: ({ cpus, isBatch, cpuLimit }) => [
        ...weighProcessor(cpus, isBatch),
        ...settings(cpuLimit, (limit) => [["cpu.cfs_period_us", PERIOD_US], ["cpu.cfs_quota_us", Number.isFinite(limit) ? quotaOf(limit) : -1]]),
      ],
      usage: (read) => {
        // This file exists only if cpu and cpuacct are mounted together.
        const account = read("cpuacct.stat");
        return {
          ...seconds("cpusUserTimeSecs", account.get("user"), TICKS_PER_SECOND),
          ...seconds("cpusSystemTimeSecs", account.get("system"), TICKS_PER_SECOND),
          ...throttling(read("cpu.stat"), "throttled_time", 1e9),
        };
      },
    },
    {
      mount: join(root, "memory"),
      parent: memory!,
      enforces: ["memory", ...(hasSoftLimit ? [SOFT_LIMITS] : [])],
      memory: {
        limit: "memory.limit_in_bytes",
        events: "memory.oom_control",
        isExceeded: (read, limiting = read) => arePositive(read("memory.oom_control"), "oom_kill") && arePositive(limiting("memory.failcnt"), ""),
        used: (read) => legacyResidentBytes(read("memory.stat")) ?? 0,
        swapped: (read) => read("memory.stat").get("total_swap") ?? 0,
      },
      limitFiles: ({ memoryBytes, keptMemoryBytes, swaps }) => [
        ...settings(memoryBytes, (max) => [["memory.limit_in_bytes", Number.isFinite(max) ? max : -1]]),
        ...settings(hasSoftLimit ? keptMemoryBytes : undefined, (reserved) => [[SOFT_LIMIT_FILE, reserved]]),
        ...(swaps === false ? [["memory.swappiness", 0] as const] : []),
      ],
      usage: (read) => {
        const memory = read("memory.stat");
        return {
          ...bytes("memTotalBytes", read("memory.usage_in_bytes").get("")),
          ...bytes("memTotalMemswBytes", read("memory.memsw.usage_in_bytes").get("")),
          ...bytes("memKmemUsageBytes", read("memory.kmem.usage_in_bytes").get("")),
          ...bytes("memKmemTcpUsageBytes", read("memory.kmem.tcp.usage_in_bytes").get("")),
          ...bytes("memPeakBytes", read("memory.max_usage_in_bytes").get("")),
          ...bytes("memRssBytes", legacyResidentBytes(memory)),
          ...bytes("memAnonBytes", memory.get("total_rss")),
          ...bytes("memFileBytes", memory.get("total_cache")),
          ...bytes("memCacheBytes", memory.get("total_cache")),
          ...bytes("memMappedFileBytes", memory.get("total_mapped_file")),
          ...bytes("memSwapBytes", memory.get("total_swap")),
          ...bytes("memUnevictableBytes", memory.get("total_unevictable")),
        };
      },
    },
    ...others.flatMap((controller) => OPTIONAL_CONTROLLERS[controller]!(join(root, controller), name)),
    ...(await openHybrid(join(root, "unified"), name)),
  ];
}

/** It has no limits. The firewall needs it, because a socket records only its group of version 2. */
async function openHybrid(mount: string, name: string): Promise<Hierarchy[]> {
  if (!isUnified(mount) || process.geteuid?.() !== 0) return [];
  const parent = join(mount, name);
  return mkdir(parent, { recursive: true }).then(
    () => [{ mount, isHybrid: true, parent, enforces: [], limitFiles: () => [], usage: () => ({}) }],
    () => [],
  );
}

/** The kernel counts shared memory, such as a database's buffers, as page cache, although it cannot drop it. */
function unifiedResidentBytes(stat: ReadonlyMap<string, number>): number | undefined {
  return stat.has("anon") ? stat.get("anon")! + (stat.get("shmem") ?? 0) : undefined;
}

function legacyResidentBytes(stat: ReadonlyMap<string, number>): number | undefined {
  return stat.has("total_rss") ? stat.get("total_rss")! + (stat.get("total_shmem") ?? 0) : undefined;
}

/** Real-time kernels have the file and refuse writes. Newer kernels accept writes and ignore them, so the limit is read back. */
async function supportsSoftLimit(file: string): Promise<boolean> {
  const read = async (): Promise<number> => Number(await readFile(file, "latin1"));
  try {
    await writeFile(file, String(Math.min(await read(), HARMLESS_LIMIT)));
    return (await read()) <= HARMLESS_LIMIT;
  } catch {
    return false;
  }
}

const OPTIONAL_CONTROLLERS: Readonly<Record<string, (mount: string, name: string) => Hierarchy | []>> = { pids: processes, devices, blkio: disks };

function processes(mount: string, name: string): Hierarchy {
  const limitFiles: Hierarchy["limitFiles"] = (limits) => settings(limits.processes, (max) => [["pids.max", max]]);
  return { mount, parent: join(mount, name), enforces: [PROCESSES], limitFiles, usage: () => ({}) };
}

/** Allows all devices except the withheld ones. Cgroup v2 needs eBPF programs for this, which only the container runtime installs. */
function devices(mount: string, name: string): Hierarchy {
  const rule = ({ major, minor }: Device): string => `c ${major}:${minor} rwm`;
  const limitFiles: Hierarchy["limitFiles"] = ({ devices: { own, withheld } = { own: [], withheld: [] } }) => [
    ...withheld.map((device) => ["devices.deny", rule(device)] as const),
    ...own.map((device) => ["devices.allow", rule(device)] as const),
  ];
  return { mount, parent: join(mount, name), enforces: [GPUS], limitFiles, usage: () => ({}) };
}

/** Sets I/O weights if the host has them. Their effect depends on each disk's scheduler, so they are not reported as enforced. */
function disks(mount: string, name: string): Hierarchy | [] {
  const parent = join(mount, name);
  const weight = ["blkio.bfq.weight", "blkio.weight"].find((file) => existsSync(join(parent, file)));
  if (weight === undefined) return [];
  const limitFiles: Hierarchy["limitFiles"] = ({ cpus, isBatch }) => diskWeight(weight, cpus, isBatch);
  return { mount, parent, enforces: [], limitFiles, usage: () => ({}) };
}

/** Whether all these counters are positive. `oom_kill` alone also counts host-wide OOM kills, where the group's limit was not reached. */
function arePositive(numbers: ReadonlyMap<string, number>, ...names: readonly string[]): boolean {
  return names.every((name) => (numbers.get(name) ?? 0) > 0);
}

function throttling(cpu: ReadonlyMap<string, number>, time: string, unit: number): RunUsage {
  const [periods, throttled] = [cpu.get("nr_periods"), cpu.get("nr_throttled")];
  if (periods === undefined || throttled === undefined) return {};
  return { cpusNrPeriods: periods, cpusNrThrottled: throttled, ...seconds("cpusThrottledTimeSecs", cpu.get(time), unit) };
}

/** Omits a missing value, so that it does not overwrite one from another source. */
function seconds(name: keyof RunUsage, value: number | undefined, unit: number): RunUsage {
  return value === undefined ? {} : { [name]: value / unit };
}

function bytes(name: keyof RunUsage, value: number | undefined): RunUsage {
  return value === undefined ? {} : { [name]: BigInt(value) };
}

/** Returns no settings if the limit is not set. */
function settings(limit: number | undefined, filesFor: (limit: number) => Setting[]): Setting[] {
  return limit === undefined ? [] : filesFor(limit);
}

/** One CPU corresponds to the default weight of a service. */
export function weightOf(processors: number): number {
  return Math.min(10_000, Math.max(1, Math.round(processors * 100)));
}

export function sharesOf(processors: number): number {
  return Math.max(2, Math.round(processors * 1024));
}

/**
 * A batch run's group is idle (Linux 5.15), or else has the least weight. The kernel rejects a weight for an idle group, so a group
 * that may have been idle needs `isBatch: false`.
 */
function processorWeight(parent: string, file: string, weigh: (cpus: number) => number): (cpus?: number, isBatch?: boolean) => Setting[] {
  const canIdle = existsSync(join(parent, IDLE));
  return (cpus, isBatch) => {
    if (isBatch === true) return [canIdle ? [IDLE, 1] : [file, weigh(0)]];
    const reset: Setting[] = canIdle && isBatch === false ? [[IDLE, 0]] : [];
    return settings(cpus, (share) => [...reset, [file, weigh(share)]]);
  };
}

function diskWeight(file: string, cpus: number | undefined, isBatch: boolean | undefined): Setting[] {
  // Only the file of the old CFQ scheduler rejects weights below 10.
  if (isBatch === true) return [[file, file === "blkio.weight" ? 10 : 1]];
  return settings(cpus, (share) => [[file, diskWeightOf(share)]]);
}

/** The I/O weight is proportional to the CPU share, clamped to the range that every I/O scheduler accepts. */
function diskWeightOf(processors: number): number {
  return Math.min(1_000, Math.max(10, Math.round(processors * 100)));
}

export function quotaOf(processors: number): number {
  return Math.min(MAX_QUOTA_US, Math.max(MIN_QUOTA_US, Math.round(processors * PERIOD_US)));
}

function isUnified(root: string): boolean {
  return existsSync(join(root, "cgroup.controllers"));
}

function ignoreExisting(error: NodeJS.ErrnoException): void {
  if (error.code !== "EEXIST") throw error;
}
