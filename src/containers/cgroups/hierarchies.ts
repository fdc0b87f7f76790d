/** Where control groups can be made, and what their files are called, in version 2 and in version 1. */
import { existsSync, readFileSync } from "node:fs";
import { access, mkdir, readFile, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { MesarchError } from "../../base/errors.ts";
import type { RunLimits, RunUsage } from "../../ports/containers.ts";
import type { Device, RunDevices } from "../host/gpus.ts";
import { TICKS_PER_SECOND } from "../host/process-identity.ts";

type Setting = readonly [file: string, value: number | string];

/** Those that each run has alike on a host. */
export interface CommonLimits {
  /** With their threads. */
  readonly processes?: number | undefined;
  /** False: what is beyond its memory limit is not swapped out. */
  readonly swaps?: boolean;
}

export interface GroupLimits extends RunLimits, CommonLimits {
  readonly devices?: RunDevices | undefined;
}

/** One hierarchy of control groups: where ours are, and the files that hold their limits. */
export interface Hierarchy {
  /** Where it is mounted. */
  readonly mount: string;
  /** Of version 2. */
  readonly isUnified?: true;
  readonly parent: string;
  /** The limits that it enforces, for people. */
  readonly enforces: readonly string[];
  limitFiles(limits: GroupLimits): Setting[];
  /** Only the hierarchy with the memory controller has it. */
  readonly memory?: MemoryController;
  /** What a group uses, by the numbers in its files. */
  usage(read: ReadNumbers): RunUsage;
}

export interface MemoryController {
  /** The file with the limit. */
  readonly limit: string;
  /** The file that counts `oom_kill`. */
  readonly events: string;
  /** The switch that makes an OOM kill end all processes of a group. Version 1 has none. */
  readonly killsTogether?: string;
  /** Whether the kernel ended anything in a group because of the limit of `limiting`: by default, that of the group itself. */
  isExceeded(read: ReadNumbers, limiting?: ReadNumbers): boolean;
}

/** Numbers by their names, of several in a line the total; one that is alone in its file has none. Nothing for a file that is not there. */
export type ReadNumbers = (file: string) => ReadonlyMap<string, number>;

/** Over which `cpuLimit` is kept, in microseconds: the kernel's own choice. */
export const PERIOD_US = 100_000;
/** The least that the kernel takes. */
const LEAST_QUOTA_US = 1_000;
/** The kernel rejects a larger quota, which would look like a failure of the host. */
const MAX_QUOTA_US = 2 ** 44 - 1;
const PROCESSOR = ["cpu shares", "cpu limits"];
export const PROCESSES = "processes";
export const GPUS = "gpus";
export const SOFT_LIMITS = "soft memory limits";
/** Version 2 has this file since Linux 4.19. */
export const OOM_GROUP = "memory.oom.group";
/** Of version 1. */
const KEPT = "memory.soft_limit_in_bytes";
/** More bytes than any host has, but fewer than the number that stands for no limit. */
const HARMLESS_LIMIT = 2 ** 52;

/**
 * Ways to get hierarchies for groups inside the group `name`, the best first. Each rejects where it leads nowhere. `givesDevices`:
 * if possible also that which keeps devices from runs. `within`: the path of a group that systemd has delegated, the only place to use.
 */
export function waysToHierarchies(root: string, name: string, givesDevices = false, within = ""): (() => Promise<Hierarchy[]>)[] {
  if (!isUnified(root)) {
    // A controller that is not mounted must not become a plain directory.
    const others = ["pids", ...(givesDevices ? ["devices"] : []), "blkio"].filter((each) => existsSync(join(root, each, "cgroup.procs")));
    return [...others.keys(), others.length].toReversed().map((many) => () => openLegacy(root, join(within, name), others.slice(0, many)));
  }
  const places = [
    (counts: boolean) => openUnified(root, join(root, within), name, counts),
    ...(within === "" ? [(counts: boolean) => openInOwn(ownGroup(root), name, counts, root)] : []),
  ];
  // Not every host has the controller that counts processes.
  return places.flatMap((open) => [() => open(true), () => open(false)]);
}

/** The group that this very process is in, by the hierarchy that has `cpu`; undefined where that is not to be seen. */
export function ownGroup(root: string): string | undefined {
  const mounted = isUnified(root) ? root : join(root, "cpu");
  const path = groupPath(readFileSync("/proc/self/cgroup", "latin1"), isUnified(root) ? "" : "cpu") ?? "";
  // What is mounted need not begin where that path does.
  return [join(mounted, path), mounted].find((directory) => members(directory).includes(process.pid));
}

/** Path of a process's group as /proc/PID/cgroup tells it, where one line may speak of several controllers. */
export function groupPath(text: string, controller: string): string | undefined {
  return [...text.matchAll(/^\d+:([^:]*):(.*)$/gm)].find(([, controllers = ""]) => controllers.split(",").includes(controller))?.[2];
}

/** The processes in a group. */
export function members(directory: string): number[] {
  try {
    // 0 is one that lies outside our namespace of pids, and a signal to 0 would be one to ourselves.
    return readFileSync(join(directory, "cgroup.procs"), "latin1").split("\n").map(Number).filter(Boolean);
  } catch {
    return [];
  }
}

/**
 * Below our own group, which is all we may use in a container and under systemd's `Delegate=`. A group that limits its
 * children can have no processes itself, so those that are in it move to a leaf first.
 */
export async function openInOwn(own: string | undefined, name: string, countsProcesses: boolean, root = own ?? ""): Promise<Hierarchy[]> {
  if (own === undefined) throw new Error("the control group of the agent is not to be seen");
  // systemd starts the next process in that group, which the kernel refuses while limited groups exist below it (status 219/CGROUP).
  if (own.endsWith(".service")) {
    throw new MesarchError("refused", `limits below ${basename(own)} would keep systemd from restarting it while tasks run`, {
      remedy: `Run the agent as root, or add DelegateSubgroup=${name}-agent to the unit, which needs systemd 254.`,
    });
  }
  const leafName = `${name}-agent`;
  const base = basename(own) === leafName ? dirname(own) : own;
  const leaf = join(base, leafName);
  await mkdir(leaf).catch(unlessThere);
  // One that has ended, or cannot move, shows in what follows.
  for (const pid of members(base)) await writeFile(join(leaf, "cgroup.procs"), String(pid)).catch(() => {});
  return openUnified(root, base, name, countsProcesses);
}

async function openUnified(root: string, base: string, name: string, countsProcesses: boolean): Promise<Hierarchy[]> {
  const parent = join(base, name);
  const controllers = `+cpu +memory${countsProcesses ? " +pids" : ""}`;
  const control = async (directory: string): Promise<void> => {
    // Not everybody is given it, and nothing depends on it.
    await writeFile(join(directory, "cgroup.subtree_control"), "+io").catch(() => {});
    await writeFile(join(directory, "cgroup.subtree_control"), controllers);
  };
  await control(base);
  await mkdir(parent).catch(unlessThere);
  await control(parent);
  const weights = ["io.weight", "io.bfq.weight"].filter((file) => existsSync(join(parent, file)));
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
          areCounted(read("memory.events"), "oom_kill") && areCounted(limiting("memory.events"), "oom") && limiting("memory.events.local").get("oom") !== 0,
      },
      limitFiles: ({ cpus, cpuLimit, memoryBytes, keptMemoryBytes, swaps, processes }) => [
        ...settings(cpus, (share) => [["cpu.weight", weightOf(share)]]),
        ...settings(cpus, (share) => weights.map((file) => [file, diskWeightOf(share)])),
        ...settings(cpuLimit, (limit) => [["cpu.max", `${Number.isFinite(limit) ? quotaOf(limit) : "max"} ${PERIOD_US}`]]),
        ...settings(memoryBytes, (most) => [["memory.max", Number.isFinite(most) ? most : "max"]]),
        ...settings(keptMemoryBytes, (kept) => [["memory.low", kept]]),
        ...(swaps === false && countsSwap ? [["memory.swap.max", 0] as const] : []),
        ...settings(countsProcesses ? processes : undefined, (most) => [["pids.max", most]]),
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
          ...bytes("memRssBytes", memory.get("anon")),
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
  for (const controller of controllers) await mkdir(join(root, controller, name)).catch(unlessThere);
  const keepsMemory = await takesSoftLimit(join(memory!, KEPT));
  return [
    {
      mount: join(root, "cpu"),
      parent: cpu!,
      enforces: PROCESSOR,
      limitFiles: ({ cpus, cpuLimit }) => [
        ...settings(cpus, (share) => [["cpu.shares", sharesOf(share)]]),
        ...settings(cpuLimit, (limit) => [["cpu.cfs_period_us", PERIOD_US], ["cpu.cfs_quota_us", Number.isFinite(limit) ? quotaOf(limit) : -1]]),
      ],
      usage: (read) => {
        // Where both are one hierarchy.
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
      enforces: ["memory", ...(keepsMemory ? [SOFT_LIMITS] : [])],
      memory: {
        limit: "memory.limit_in_bytes",
        events: "memory.oom_control",
        isExceeded: (read, limiting = read) => areCounted(read("memory.oom_control"), "oom_kill") && areCounted(limiting("memory.failcnt"), ""),
      },
      limitFiles: ({ memoryBytes, keptMemoryBytes, swaps }) => [
        ...settings(memoryBytes, (most) => [["memory.limit_in_bytes", Number.isFinite(most) ? most : -1]]),
        ...settings(keepsMemory ? keptMemoryBytes : undefined, (kept) => [[KEPT, kept]]),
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
          ...bytes("memRssBytes", memory.get("total_rss")),
          ...bytes("memAnonBytes", memory.get("total_rss")),
          ...bytes("memFileBytes", memory.get("total_cache")),
          ...bytes("memCacheBytes", memory.get("total_cache")),
          ...bytes("memMappedFileBytes", memory.get("total_mapped_file")),
          ...bytes("memSwapBytes", memory.get("total_swap")),
          ...bytes("memUnevictableBytes", memory.get("total_unevictable")),
        };
      },
    },
    ...others.flatMap((controller) => OTHERS[controller]!(join(root, controller), name)),
  ];
}

/** Real-time kernels have the file and refuse writes. Newer kernels accept writes and ignore them, so the limit is read back. */
async function takesSoftLimit(file: string): Promise<boolean> {
  const read = async (): Promise<number> => Number(await readFile(file, "latin1"));
  try {
    await writeFile(file, String(Math.min(await read(), HARMLESS_LIMIT)));
    return (await read()) <= HARMLESS_LIMIT;
  } catch {
    return false;
  }
}

const OTHERS: Readonly<Record<string, (mount: string, name: string) => Hierarchy | []>> = { pids: processes, devices, blkio: disks };

function processes(mount: string, name: string): Hierarchy {
  const limitFiles: Hierarchy["limitFiles"] = (limits) => settings(limits.processes, (most) => [["pids.max", most]]);
  return { mount, parent: join(mount, name), enforces: [PROCESSES], limitFiles, usage: () => ({}) };
}

/** All but those that are withheld. Version 2 does it by programs within the kernel, which only the runtime of containers writes. */
function devices(mount: string, name: string): Hierarchy {
  const rule = ({ major, minor }: Device): string => `c ${major}:${minor} rwm`;
  const limitFiles: Hierarchy["limitFiles"] = ({ devices: { own, withheld } = { own: [], withheld: [] } }) => [
    ...withheld.map((device) => ["devices.deny", rule(device)] as const),
    ...own.map((device) => ["devices.allow", rule(device)] as const),
  ];
  return { mount, parent: join(mount, name), enforces: [GPUS], limitFiles, usage: () => ({}) };
}

/** Whether weights have an effect is up to the scheduler of each disk, so this enforces nothing. Nothing where there are none. */
function disks(mount: string, name: string): Hierarchy | [] {
  const parent = join(mount, name);
  const weight = ["blkio.bfq.weight", "blkio.weight"].find((file) => existsSync(join(parent, file)));
  if (weight === undefined) return [];
  const limitFiles: Hierarchy["limitFiles"] = ({ cpus }) => settings(cpus, (share) => [[weight, diskWeightOf(share)]]);
  return { mount, parent, enforces: [], limitFiles, usage: () => ({}) };
}

/** What the kernel ended is counted also when it was the whole host that had too little: then the group's own limit was never reached. */
function areCounted(numbers: ReadonlyMap<string, number>, ...names: readonly string[]): boolean {
  return names.every((name) => (numbers.get(name) ?? 0) > 0);
}

function throttling(cpu: ReadonlyMap<string, number>, time: string, unit: number): RunUsage {
  const [periods, throttled] = [cpu.get("nr_periods"), cpu.get("nr_throttled")];
  if (periods === undefined || throttled === undefined) return {};
  return { cpusNrPeriods: periods, cpusNrThrottled: throttled, ...seconds("cpusThrottledTimeSecs", cpu.get(time), unit) };
}

/** Nothing for what is not counted, so that it hides nothing that is known otherwise. */
function seconds(name: keyof RunUsage, value: number | undefined, unit: number): RunUsage {
  return value === undefined ? {} : { [name]: value / unit };
}

function bytes(name: keyof RunUsage, value: number | undefined): RunUsage {
  return value === undefined ? {} : { [name]: BigInt(value) };
}

/** None for a limit that was not asked for. */
function settings(limit: number | undefined, filesFor: (limit: number) => Setting[]): Setting[] {
  return limit === undefined ? [] : filesFor(limit);
}

/** One processor weighs as much as a service has by default. */
export function weightOf(processors: number): number {
  return Math.min(10_000, Math.max(1, Math.round(processors * 100)));
}

export function sharesOf(processors: number): number {
  return Math.max(2, Math.round(processors * 1024));
}

/** Who has more of the processors has more of the disks: within what every scheduler takes. */
function diskWeightOf(processors: number): number {
  return Math.min(1_000, Math.max(10, Math.round(processors * 100)));
}

export function quotaOf(processors: number): number {
  return Math.min(MAX_QUOTA_US, Math.max(LEAST_QUOTA_US, Math.round(processors * PERIOD_US)));
}

function isUnified(root: string): boolean {
  return existsSync(join(root, "cgroup.controllers"));
}

function unlessThere(error: NodeJS.ErrnoException): void {
  if (error.code !== "EEXIST") throw error;
}
