/** Applies the limits that a container sets by Docker parameters, over those that follow from its resources. */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import type { ResourceOverrides } from "../../../core/model/containers/resource-overrides.ts";
import type { RunLimits, RunSpec } from "../../../core/interfaces/containers.ts";
import type { RuntimeGroups } from "../cgroups/control-groups.ts";
import { PERIOD_US, sharesOf } from "../cgroups/hierarchies.ts";
import type { ContainerInputs, Isolator } from "./configuration.ts";

const SHARES_PER_CPU = 1_024;
/** The kernel's minimum, which can be more than the limit allows in a short period. */
const MIN_QUOTA_US = 1_000;

/** Returns the limits for the control groups of a run. `spec.limits` remains what was allocated to it. */
export function effectiveLimits({ limits = {}, container }: RunSpec): RunLimits {
  const { cpuShares, memoryBytes, memoryReservationBytes } = container?.resources ?? {};
  const cpuLimit = cpuLimitOf(container?.resources ?? {}, limits);
  const { cpuLimit: _, ...others } = limits;
  return {
    ...(cpuLimit === undefined ? limits : others),
    ...(cpuLimit !== undefined && Number.isFinite(cpuLimit) && { cpuLimit }),
    ...(cpuShares !== undefined && { cpus: cpuShares / SHARES_PER_CPU }),
    ...(memoryBytes !== undefined && { memoryBytes, keptMemoryBytes: Math.min(memoryBytes, limits.keptMemoryBytes ?? memoryBytes) }),
    ...(memoryReservationBytes !== undefined && { keptMemoryBytes: memoryReservationBytes }),
  };
}

/** A period alone keeps the task's limit, and changes only how finely it is applied. */
function cpuLimitOf({ cpus, cpuQuotaUs, cpuPeriodUs = PERIOD_US }: ResourceOverrides, limits: RunLimits): number | undefined {
  return cpus ?? (cpuQuotaUs === undefined ? limits.cpuLimit : cpuQuotaUs / cpuPeriodUs);
}

/** Reports whether the overrides take more from the host than the allocation and the agent's own limits allow. */
export function exceedsAllocation(
  overrides: ResourceOverrides,
  allocated: RunLimits,
  host: Pick<ContainerInputs, "maxProcesses" | "swaps">,
): boolean {
  const { cpus = 0, cpuLimit = Infinity, memoryBytes: memoryLimit = Infinity, keptMemoryBytes = 0 } = allocated;
  const { cpuShares = 0, memoryBytes = memoryLimit, memoryReservationBytes = 0, memorySwapBytes = 0, swappiness = 0 } = overrides;
  return (
    cpuShares > sharesOf(cpus) ||
    (cpuLimitOf(overrides, allocated) ?? 0) > cpuLimit ||
    quotaIn(overrides, allocated) > cpuLimit * (overrides.cpuPeriodUs ?? PERIOD_US) + 1 ||
    memoryBytes > memoryLimit ||
    memoryReservationBytes > keptMemoryBytes ||
    (host.swaps === false && (memorySwapBytes > memoryBytes || swappiness > 0)) ||
    overrides.disablesOomKill === true ||
    (overrides.oomScoreAdjustment ?? 0) < 0 ||
    (overrides.maxProcesses ?? 0) > (host.maxProcesses ?? Infinity)
  );
}

/** Returns the quota for an overridden period, and 0 if the period is the usual one or there is no limit. */
function quotaIn(overrides: ResourceOverrides, allocated: RunLimits): number {
  const [period, limit = Infinity] = [overrides.cpuPeriodUs, cpuLimitOf(overrides, allocated)];
  return period === undefined || !Number.isFinite(limit) ? 0 : Math.max(MIN_QUOTA_US, Math.round(limit * period));
}

/** Reports whether the kernel accounts for swap. Without that, the runtime fails on a swap limit. */
export function countsSwap({ isUnified, own: [runtimeGroup = ""] }: RuntimeGroups): boolean {
  return existsSync(isUnified ? join(dirname(runtimeGroup), "memory.swap.max") : "/sys/fs/cgroup/memory/memory.memsw.limit_in_bytes");
}

/** Runs after `limits`, which has applied `effectiveLimits`. */
export const resourceOverrides: Isolator = ({ process, linux: { resources } }, { spec, container, isUnified, countsSwap: canLimitSwap = true }) => {
  if (container.resources === undefined) return;
  const { cpuPeriodUs, cpusetCpus, cpusetMems, memorySwapBytes, swappiness, disablesOomKill, oomScoreAdjustment, maxProcesses } = container.resources;
  const quota = quotaIn(container.resources, spec.limits ?? {});
  Object.assign(resources["cpu"] as object, {
    ...(quota > 0 && { period: cpuPeriodUs, quota }),
    ...(cpusetCpus !== undefined && { cpus: cpusetCpus }),
    ...(cpusetMems !== undefined && { mems: cpusetMems }),
  });
  const memory = resources["memory"] as { limit?: number; swap?: number; swappiness?: number; disableOOMKiller?: boolean };
  if (memorySwapBytes !== undefined && memory.limit !== undefined) {
    // The limit may have been raised to the least that a task gets.
    const total = Math.max(memorySwapBytes, memory.limit);
    if (canLimitSwap) memory.swap = Number.isFinite(total) ? total : -1;
    if (total > memory.limit) delete memory.swappiness;
    else if (isUnified !== true) memory.swappiness = 0;
  }
  if (isUnified === true) {
    // Version 2 has no swappiness, and always kills at the limit. Docker discards both settings there.
    if (swappiness === 0 && memory.limit !== undefined && canLimitSwap) memory.swap = memory.limit;
  } else {
    Object.assign(memory, swappiness !== undefined && { swappiness }, disablesOomKill === true && { disableOOMKiller: true });
  }
  if (maxProcesses !== undefined) resources["pids"] = { limit: maxProcesses };
  if (oomScoreAdjustment !== undefined && spec.limits?.isBatch !== true) process.oomScoreAdj = oomScoreAdjustment;
};
