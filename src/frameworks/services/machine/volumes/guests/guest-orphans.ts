/** After a restore of etcd, the predecessor of a stop-first guest may run without a record. No reservation keeps the two apart. */
import type { DescribedOrphan } from "../../instances/orphan-state.ts";
import { ownedOrphans } from "../../instances/orphan-traffic.ts";
import { currentVersion, type Service, type State } from "../../state.ts";
import { runningHolder, stopsFirst } from "./holders.ts";

const RECHECK_MS = 1_000;

/** Whether this index must not be launched yet. An orphan on another agent has no access to the volumes that the launch would get. */
export function awaitsOrphan(state: State, service: Service, index: number, isSettling: boolean): boolean {
  const { id, owner } = service.record;
  if (!stopsFirst(currentVersion(service).app)) return false;
  if (isSettling) {
    state.deadlines.setEarlier(`service:${id}`, state.now + RECHECK_MS);
    return true;
  }
  return ownedOrphans(state, id, owner.principal).some((orphan) => orphan.record.launch.index === index && isBesideHolder(state, service, orphan));
}

/** Whether the orphan keeps a wanted index of a stop-first guest empty. */
export function holdsUpGuest(state: State, service: Service, orphan: DescribedOrphan): boolean {
  const { index } = orphan.record.launch;
  if (!stopsFirst(currentVersion(service).app) || !isBesideHolder(state, service, orphan)) return false;
  return service.record.indexes.includes(index) && service.instances.values().every(({ record }) => record.index !== index);
}

function isBesideHolder(state: State, service: Service, { record }: DescribedOrphan): boolean {
  return runningHolder(state, currentVersion(service).app, service.record.owner.principal)?.record.launch!.agentId === record.launch.agentId;
}
