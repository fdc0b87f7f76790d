import type { TaskClaim } from "../../../../sdk/index.ts";
import { claimTerms, fitsInClaim } from "../../../common/claim-terms.ts";
import { type App, persistentVolumes } from "../../definitions/app.ts";
import type { Service, State } from "../state.ts";
import { spreadsOf } from "./placement.ts";

/**
 * The rules of placement.ts as a claim. There is none if the task would reject every offer, or if it needs a PATH or MOUNT disk, which
 * a claim cannot choose. A release step has no `runVersion`.
 */
export function claimOf(state: State, service: Service, app: App, runVersion?: string): TaskClaim | undefined {
  const { owner, indexes } = service.record;
  if (state.isStoreFull || state.usage.launchRefusal(owner.principal, state.settings) !== undefined) return undefined;
  if (!canClaim(app)) return undefined;
  return claimTerms({
    principal: owner.principal,
    constraints: app.constraints,
    localRegion: state.placement.region,
    networks: app.networks,
    maintenanceLeadMs: state.settings.maintenanceLeadMs,
    spreads: runVersion === undefined ? undefined : spreadsOf(service, runVersion, app),
    instances: indexes.length,
  });
}

export function canClaim(app: App): boolean {
  return fitsInClaim(app.constraints) && persistentVolumes(app).every(({ persistent }) => persistent.type === "root");
}
