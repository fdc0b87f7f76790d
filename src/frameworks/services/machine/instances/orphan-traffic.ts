/** Decides which orphans may serve, and which of them get their service's traffic. */
import { TaskState } from "../../../../sdk/index.ts";
import { isCheckPassed } from "../../launch/checks.ts";
import { currentVersion, type Service, type State } from "../state.ts";
import { isListed } from "./listing.ts";
import type { DescribedOrphan, Orphan } from "./orphan-state.ts";

/** It runs, and no check is known to fail. That is enough to keep traffic that it has already. */
export function mayServe({ record, status: { state, healthy, checkStatus } }: Orphan): boolean {
  if (record.isStopping === true || state !== TaskState.TASK_RUNNING || healthy === false) return false;
  return checkStatus === undefined || isCheckPassed({ readinessChecks: [] }, checkStatus);
}

export function isStillHeld({ record, isAccepted }: Orphan): boolean {
  return record.launch?.wasHeld === true && isAccepted !== true;
}

/** All of its checks are known to pass. */
export function isServing(orphan: Orphan): boolean {
  const { launch } = orphan.record;
  const { healthy, checkStatus } = orphan.status;
  if (launch === undefined || isStillHeld(orphan) || !mayServe(orphan)) return false;
  const mayHaveHealthCheck = launch.hasHealthCheck || (launch.usesImageCheck === true && orphan.hasImageCheck !== false);
  return (!mayHaveHealthCheck || healthy !== undefined) && (!launch.hasCheck || checkStatus !== undefined);
}

/** Returns the orphans to which the name and routes of their service lead. Only the primary passes a primary check, but a result can be stale. */
export function withTraffic<Each extends Orphan>(state: State, serviceId: string, orphans: readonly Each[]): Each[] {
  const service = state.services.get(serviceId);
  if (service?.primary !== undefined) return [];
  const serving = orphans.filter(isServing);
  if (service === undefined || serving.length === 0) return serving;
  if (currentVersion(service).app.primaryCheck === undefined) return besideCanary(service, serving);
  return serving.filter(({ record }) => state.instances.silentHosts.get(record.launch!.agentId) === undefined);
}

/**
 * Any orphan may be an earlier canary. So while a canary has traffic, an orphan keeps its own only until another instance serves its
 * index (30.1). It keeps running, and gets traffic again if that instance fails. An orphan with a volume may have the only current data.
 */
function besideCanary<Each extends Orphan>({ record: { unpromoted, indexes }, instances }: Service, serving: Each[]): Each[] {
  const listed = [...instances.values()].filter((each) => isListed(each) && each.app.primaryCheck === undefined);
  if (!listed.some(({ record }) => unpromoted?.includes(record.runVersion) === true)) return serving;
  // The canary of a single instance runs beside it, and must not get all requests.
  if (indexes.length === 1 && listed.length === 1) return serving;
  const served = new Set(listed.flatMap(({ isReady, record }) => (isReady ? [record.index] : [])));
  return serving.filter(({ record: { launch } }) => launch!.volumeToken !== undefined || !served.has(launch!.index));
}

export function orphansOf(state: State, serviceId: string): Orphan[] {
  return [...(state.orphans.byService.get(serviceId) ?? [])];
}

/** An orphan that is being stopped does not count. If its agent is unreachable, it stays known until that agent is removed. */
export function hasUnreplacedOrphans(state: State, serviceId: string): boolean {
  return orphansOf(state, serviceId).some(({ record }) => record.isStopping !== true);
}

/** An id may have passed to another owner, so only the orphans that are known to be this owner's get its traffic. */
export function ownedOrphans(state: State, serviceId: string, principal: string): DescribedOrphan[] {
  return orphansOf(state, serviceId).filter((orphan): orphan is DescribedOrphan => orphan.record.launch?.owner === principal);
}
