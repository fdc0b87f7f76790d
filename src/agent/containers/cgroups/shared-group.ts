import type { RunSpec, SharedLimits } from "../../../core/interfaces/containers.ts";
import type { ControlGroups } from "./control-groups.ts";

/**
 * If the run has a shared group, joins it and returns the run with that group's limits. The run keeps its own GPUs, and its own CPU
 * weight within the group. Rejects as `joinShared` does.
 */
export async function withSharedLimits(spec: RunSpec, groups: ControlGroups | undefined, limitsOf: SharedLimits): Promise<RunSpec> {
  const { runId, sharedGroup, limits: own = {} } = spec;
  if (groups === undefined || sharedGroup === undefined) return spec;
  const { cpuLimit = Infinity, memoryBytes = Infinity, keptMemoryBytes } = await groups.joinShared(runId, sharedGroup, limitsOf(sharedGroup) ?? own);
  const limits = {
    ...(own.cpus !== undefined && { cpus: own.cpus }),
    ...(own.isBatch === true && { isBatch: true }),
    ...(own.gpus !== undefined && { gpus: own.gpus }),
    ...(Number.isFinite(cpuLimit) && { cpuLimit }),
    ...(Number.isFinite(memoryBytes) && { memoryBytes }),
    ...(keptMemoryBytes !== undefined && { keptMemoryBytes }),
  };
  return { ...spec, limits };
}
