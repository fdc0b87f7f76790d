/** Chooses the version to which a rollback returns if the user names none. */
import type { VersionRecord } from "../records.ts";
import { currentVersion, type Service } from "../state.ts";
import { runsSameProgram } from "./canary.ts";

/** Returns the last other version that has worked. If there is none, it returns the latest other one, which the refusal names. */
export function rollbackCandidate(service: Service): VersionRecord | undefined {
  const { runVersion } = currentVersion(service);
  const { proven, abandoned, pendingSteps = [] } = service.record;
  // While a new protection is being rolled out, the user means to undo that, and not the version before it.
  const isOther = (each: string): boolean => each !== runVersion && (proven[0] !== runVersion || !runsSameProgram(service, each));
  const target = proven.find((each) => each !== abandoned && isOther(each));
  // Returning to a version whose release step has failed would run that step again.
  const candidates = [...service.versions.values()].filter((each) => !pendingSteps.includes(each.runVersion));
  return (
    candidates.findLast((each) => (target === undefined ? isOther(each.runVersion) : each.runVersion === target)) ??
    // The refusal of such a version names the protections.
    candidates.findLast((each) => each.runVersion !== runVersion && runsSameProgram(service, each.runVersion))
  );
}

/** Whether a rollback may choose the candidate by itself. If no version has ever worked, there is nothing to lose by going back. */
export function isDefaultTarget(service: Service, { runVersion }: VersionRecord): boolean {
  const { proven, abandoned } = service.record;
  if (runVersion === abandoned) return false;
  return proven.length === 0 ? runVersion < currentVersion(service).runVersion : proven.includes(runVersion);
}

/** Whether the service has returned from this candidate, which is no default target, to a version that works. */
export function wasRejected(service: Service, { runVersion }: VersionRecord): boolean {
  const { proven, abandoned } = service.record;
  return proven.includes(currentVersion(service).runVersion) && (runVersion === abandoned || runVersion > proven.at(-1)!);
}

/** Returns the version that a rollback would deploy, if it would deploy one. */
export function rollbackTarget(service: Service): VersionRecord | undefined {
  const candidate = rollbackCandidate(service);
  if (candidate === undefined || !isDefaultTarget(service, candidate)) return undefined;
  const hasWorked = service.record.proven[0] === currentVersion(service).runVersion;
  return hasWorked && runsSameProgram(service, candidate.runVersion) ? undefined : candidate;
}
