/** What a container may use of its host. */
import type { Isolator } from "./configuration.ts";
import { OOM_GROUP, PERIOD_US, quotaOf, sharesOf } from "../cgroups/hierarchies.ts";
import { effectiveLimits } from "./resource-overrides.ts";

export const limits: Isolator = ({ linux }, { spec, container, maxProcesses, swaps, isUnified }) => {
  const { cpus, cpuLimit, memoryBytes, keptMemoryBytes } = effectiveLimits({ ...spec, container });
  Object.assign(linux.resources, {
    cpu: {
      ...(cpus !== undefined && { shares: sharesOf(cpus) }),
      ...(cpuLimit !== undefined && { period: PERIOD_US, quota: quotaOf(cpuLimit) }),
    },
    memory: {
      ...(memoryBytes !== undefined &&
        Number.isFinite(memoryBytes) && {
          limit: memoryBytes,
          // The bound of version 2 is for both together. That of version 1 is missing on many hosts, and `limit` could not be raised beyond it.
          ...(swaps === false && (isUnified === true ? { swap: memoryBytes } : { swappiness: 0 })),
        }),
      // In version 1 the group around it sees to that.
      ...(keptMemoryBytes !== undefined && isUnified === true && { reservation: keptMemoryBytes }),
    },
    ...(isUnified === true && { unified: { [OOM_GROUP]: "1" } }),
    ...(maxProcesses !== undefined && { pids: { limit: maxProcesses } }),
  });
};
