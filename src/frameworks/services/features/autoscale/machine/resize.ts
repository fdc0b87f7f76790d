/**
 * Gives a service another number of instances without a new version or deployment. So autoscaling holds no lock against a user's change,
 * adds nothing to the list of versions, and leaves a rollout its id, its deadline and its failure.
 */
import { addVersion, storedBytes } from "../../../machine/changes/catalog.ts";
import { reviewInstances } from "../../../machine/changes/commit.ts";
import { indexesFor } from "../../../machine/changes/scaling.ts";
import { writeVersion } from "../../../machine/versions/stored-versions.ts";
import { progressAfterScaling } from "../../../machine/rollout/rollout-progress.ts";
import { isHalted, rulesFor } from "../../../machine/rules/rollout-rules.ts";
import { currentVersion, isDeploying, type Service, type State, updateService } from "../../../machine/state.ts";

/** The count must be in the service's range, whose maximum is already counted against its owner's limit. */
export function resize(state: State, service: Service, count: number): void {
  const current = currentVersion(service);
  const { version, runVersion, isScaling } = current;
  const app = { ...current.app, instances: count };
  const indexes = indexesFor(service, app);
  let { deployment } = service.record;
  if (isDeploying(service) || isHalted(service)) {
    // As with a user's scaling, the version that worked last may run in the new indexes.
    const { fallbackIndexes } = rulesFor(state, service, { app, runVersion, indexes, isRollback: false, isScaling: true });
    deployment = { ...deployment!, fallbackIndexes, wasScaled: true, defersScaling: undefined, failedAtProgress: undefined };
    service.progress = progressAfterScaling(service, indexes);
  }
  const record = { version, runVersion, app, isScaling };
  addVersion(state, service, record, storedBytes(app));
  writeVersion(state, service, record);
  updateService(state, service, { deployment, indexes });
  reviewInstances(state, service);
  state.dirty.add(service);
}
