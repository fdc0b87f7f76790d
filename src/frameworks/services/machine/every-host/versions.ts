/** Chooses the version that a host without an instance gets. Each function takes constant time. */
import { isHalted } from "../rules/rollout-rules.ts";
import { isStopped } from "../rules/rollout-view.ts";
import { currentVersion, isDeploying, type Service } from "../state.ts";
import type { Slot } from "./roster.ts";

/** Whether instances keep their versions: the rollout has not begun, was cancelled, or has failed. */
export function isPaused(service: Service): boolean {
  return service.record.deployment?.phase === "blocked" || isHalted(service) || isStopped(service);
}

/** Returns the version that worked last, if it may still be started because the current one has not worked yet. */
export function fallbackOf(service: Service): string | undefined {
  const {
    proven: [proven],
    deployment,
  } = service.record;
  if (proven === undefined || proven === currentVersion(service).runVersion) return undefined;
  const wasRunning = (isDeploying(service) || isHalted(service)) && (deployment!.fallbackIndexes?.length ?? 0) > 0;
  return wasRunning && service.versions.get(proven)!.app.everyHost === true ? proven : undefined;
}

/** A crash must not spread an unproven version to a host whose turn has not come. Undefined means that nothing may start yet. */
export function versionFor(service: Service, slot: Slot): string | undefined {
  const { runVersion } = currentVersion(service);
  const ended = service.ended.get(slot.agentId);
  if (ended !== undefined) return ended.runVersion === runVersion || isPaused(service) ? undefined : runVersion;
  const fallback = fallbackOf(service);
  if (fallback !== undefined && (isPaused(service) || slot.runVersion === fallback)) return fallback;
  return service.record.deployment?.phase === "blocked" ? undefined : runVersion;
}
