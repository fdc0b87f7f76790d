/** The Docker parameters that change a container's limits. Docker reads 0 as "not set", which keeps the task's own limit here. */
import { parseDockerBoolean, parseDockerInteger, parseDockerSize } from "../../model/containers/docker-values.ts";
import type { ResourceOverrides } from "../../model/containers/resource-overrides.ts";
import { RLimitInfo_RLimit_Type as RLimitType } from "../../../wire/gen/mesos/v1/mesos.ts";
import type { ParameterParser, ParameterTable } from "./settings.ts";

/** Docker's minimum: the runtime itself needs that much. */
const MIN_MEMORY_BYTES = 6 * 1024 * 1024;
/** The bounds of the kernel. */
const MAX_SHARES = 262_144;
const [MIN_QUOTA_US, MAX_QUOTA_US, MAX_PERIOD_US] = [1_000, 2 ** 44 - 1, 1_000_000];
const MAX_PROCESSES = 4_194_304;

/** `unset` lists the values that stand for Docker's default. */
function override<Name extends keyof ResourceOverrides>(
  name: Name,
  unset: readonly string[],
  parse: (value: string) => ResourceOverrides[Name],
  expected: string,
): ParameterParser {
  return (value, settings) => {
    const parsed = unset.includes(value) ? undefined : parse(value);
    if (parsed === undefined && !unset.includes(value)) return `use ${expected}`;
    return settings.set({ resources: { ...settings.container.resources, [name]: parsed } });
  };
}

function integer(
  name: "cpuShares" | "cpuPeriodUs" | "swappiness" | "oomScoreAdjustment" | "maxProcesses",
  unset: readonly string[],
  least: number,
  most: number,
): ParameterParser {
  return override(name, unset, (value) => parseDockerInteger(value, least, most), `an integer from ${least} to ${most}`);
}

function memorySize(value: string): number | undefined {
  const bytes = parseDockerSize(value) ?? 0;
  return bytes >= MIN_MEMORY_BYTES ? bytes : undefined;
}

function processors(value: string): number | undefined {
  return /^\d{0,5}(?:\.\d{1,9})?$/.test(value) && Number(value) >= 0.01 ? Number(value) : undefined;
}

function quota(value: string): number | undefined {
  return value === "-1" ? Infinity : parseDockerInteger(value, MIN_QUOTA_US, MAX_QUOTA_US);
}

function cpuList(value: string): string | undefined {
  const isRange = (range: string): boolean => {
    const [, first, last = first] = /^(\d{1,4})(?:-(\d{1,4}))?$/.exec(range) ?? [];
    return Number(first) <= Number(last);
  };
  return value.length <= 4_096 && value.split(",").every(isRange) ? value : undefined;
}

const SIZE = "a size of at least 6m";

export const RESOURCES: ParameterTable = {
  "cpu-shares": integer("cpuShares", ["0"], 2, MAX_SHARES),
  cpus: override("cpus", ["0", "0.0", "0.000"], processors, "a number of at least 0.01"),
  "cpu-period": integer("cpuPeriodUs", ["0"], MIN_QUOTA_US, MAX_PERIOD_US),
  "cpu-quota": override("cpuQuotaUs", ["0"], quota, `-1, or at least ${MIN_QUOTA_US} microseconds`),
  "cpuset-cpus": override("cpusetCpus", [""], cpuList, "a list such as 0-3,8"),
  "cpuset-mems": override("cpusetMems", [""], cpuList, "a list such as 0-3,8"),
  memory: override("memoryBytes", ["0"], memorySize, SIZE),
  "memory-reservation": override("memoryReservationBytes", ["0"], memorySize, SIZE),
  "memory-swap": override("memorySwapBytes", ["0"], (value) => (value === "-1" ? Infinity : memorySize(value)), `-1, or ${SIZE}`),
  "memory-swappiness": integer("swappiness", ["-1"], 0, 100),
  "oom-kill-disable": override("disablesOomKill", [], parseDockerBoolean, "true or false"),
  "oom-score-adj": integer("oomScoreAdjustment", ["0"], -1_000, 1_000),
  "pids-limit": integer("maxProcesses", ["0", "-1"], 1, MAX_PROCESSES),
  "shm-size": (value, settings) => {
    const shmBytes = parseDockerSize(value);
    return shmBytes === 0 || (shmBytes !== undefined && settings.set({ shmBytes }));
  },
  ulimit: (value, settings) => {
    const [, name = "", first = "", second = first] = /^([a-z]{1,10})=(-1|\d{1,20})(?::(-1|\d{1,20}))?$/.exec(value) ?? [];
    if (!Object.hasOwn(RLimitType, `RLMT_${name.toUpperCase()}`)) return "use NAME=SOFT[:HARD], with a name such as nofile, nproc or memlock";
    const amount = (text: string): number => (text === "-1" || Number(text) > Number.MAX_SAFE_INTEGER ? Infinity : Number(text));
    const [soft, hard] = [amount(first), amount(second)];
    return soft <= hard ? settings.add("rlimits", { type: `RLIMIT_${name.toUpperCase()}`, soft, hard }) : "the soft limit exceeds the hard limit";
  },
};

/** Finds the errors that no single parameter shows. `allocatedBytes` is the memory limit of the task. */
export function resourcesError(overrides: ResourceOverrides, allocatedBytes: number): string | undefined {
  const { cpus, cpuQuotaUs, cpuPeriodUs, memoryBytes = allocatedBytes, memorySwapBytes = Infinity, memoryReservationBytes = 0 } = overrides;
  if (cpus !== undefined && (cpuQuotaUs ?? cpuPeriodUs) !== undefined) return "The parameter cpus cannot be combined with cpu-quota or cpu-period";
  if (memorySwapBytes < memoryBytes) return "The parameter memory-swap counts memory and swap together, so it must not be below the memory limit";
  return memoryReservationBytes > memoryBytes ? "The parameter memory-reservation must not exceed the memory limit" : undefined;
}
