/** Sets the CPU, memory and process limits of a container. */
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
          // For cgroup v2, `swap` limits memory plus swap. The v1 equivalent is missing on many hosts, and would prevent raising `limit`.
          ...(swaps === false && (isUnified === true ? { swap: memoryBytes } : { swappiness: 0 })),
        }),
      // In cgroup v1, the parent group provides the reservation.
      ...(keptMemoryBytes !== undefined && isUnified === true && { reservation: keptMemoryBytes }),
    },
    ...(isUnified === true && { unified: { [OOM_GROUP]: "1" } }),
    ...(maxProcesses !== undefined && { pids: { limit: maxProcesses } }),
  });
};
