/** Compares offers with the volumes that instances wait for. The offers decide, because operators can resize and destroy volumes too. */
import type { Offer } from "../../../../sdk/index.ts";
import { sameContent } from "../../../../util/base/same-content.ts";
import type { VolumeMessage } from "../../views.ts";
import { recoveryAdvice, withAdvice } from "./index-views.ts";
import { isReplacedWriter, orphansOn } from "./copies/sets.ts";
import { diskConditionOf } from "../instances/failed-disks.ts";
import type { Instance } from "../instances/instance-state.ts";
import type { Location } from "../records.ts";
import { requestOffer } from "../tasks/launches.ts";
import type { State } from "../state.ts";
import { HEADROOM_WAIT_MS, planReservation, RESOURCE_WAIT_MS } from "./reservation-plan.ts";
import { waitingOn } from "./volume-agents.ts";
import { saveVolume } from "./volumes.ts";

/** Operations that the masters reject must not use up every offer of the agent. */
const RETRY_MS = 2_000;
/** For a moment, another offer may hold a volume. */
const ABSENCE_MS = 3_000;

/** Uses the offer to complete the reservation of a waiting instance. Returns false if none needs that. */
export function prepareVolumes(state: State, offer: Offer): boolean {
  for (const instance of waitingOn(state, offer.agentId?.value ?? "")) {
    const { service, record, app } = instance;
    const volume = service.volumes.get(record.index)!;
    if (volume.role !== offer.allocationInfo?.role) continue;
    const wait = instance.volumeWait!;
    const waitedMs = wait.waitsUntil === undefined ? 0 : state.now - wait.waitsUntil + RESOURCE_WAIT_MS;
    const awaitsHeadroom = volume.set !== undefined && waitedMs < HEADROOM_WAIT_MS;
    const plan = planReservation(volume, app, offer, waitedMs >= RESOURCE_WAIT_MS, state.holds.portsOn(volume.agentId), awaitsHeadroom);
    wait.agent = undefined;
    wait.absentSince = plan === undefined ? (wait.absentSince ?? state.now) : undefined;
    if (plan === undefined) continue;
    wait.lacksHeadroom = plan.lacksHeadroom;
    wait.waitsUntil ??= state.now + RESOURCE_WAIT_MS;
    if (!sameContent(plan.record, volume)) {
      saveVolume(state, service, plan.record);
      state.tracker.remove(record.taskId);
      requestOffer(state, instance, false);
    }
    if (plan.operations.length === 0 || state.now < (wait.retryAt ?? 0)) continue;
    wait.retryAt = state.now + RETRY_MS;
    state.calls.push({ type: "accept", offerId: offer.id?.value ?? "", operations: plan.operations, refuseSeconds: 0 });
    return true;
  }
  return false;
}

/** Returns why the instance cannot use its volumes, if only a person may be able to change that. */
export function volumeProblem(state: State, instance: Instance): VolumeMessage | undefined {
  const { service, record, phase, volumeWait } = instance;
  if (phase === "unreachable" && isReplacedWriter(state, instance)) return { message: earlierInstanceProblem(record.launch!) };
  const host = service.volumes.get(record.index)?.host;
  if (host === undefined || (phase !== "waiting" && phase !== "unreachable")) return undefined;
  const wipe = `mesarch data wipe ${record.serviceId} ${record.index}`;
  const advice = recoveryAdvice(state, service, service.volumes.get(record.index)!) ?? {
    message: `To keep that volume, but start empty elsewhere now, run ${wipe} --keep`,
  };
  const condition = diskConditionOf(state, service.volumes.get(record.index)!);
  if (condition !== undefined)
    return withAdvice(`waiting for its volume on ${host}, which ${condition}. It continues when that disk works again`, advice);
  const remedy = withAdvice("It continues with its data when that host returns", advice);
  if (phase === "unreachable" || volumeWait?.agent === "unreachable")
    return withAdvice(`waiting for its volume on ${host}, which is unreachable`, remedy);
  if (volumeWait?.agent === "unknown") return withAdvice(`its volume is on ${host}, whose agent the masters no longer know`, remedy);
  if (state.now - (volumeWait?.absentSince ?? Infinity) < ABSENCE_MS) return undefined;
  if (orphansOn(state, service.volumes.get(record.index)!).length > 0) {
    return {
      message: `an instance from before the restore of etcd still runs on its volume on ${host}. That instance is replaced, and its data is kept`,
    };
  }
  const step = `Wait for that task, or start empty with ${wipe} --keep`;
  return { message: `its volume on ${host} was destroyed, or another task is using it; see mesarch volume list. ${step}` };
}

/** The index has other volumes by now, so neither their host nor a wipe can end this wait. */
function earlierInstanceProblem({ host, agentId }: Location): string {
  const remedy = `It continues when that host returns. If ${host} is lost for good, switch it off, and run mesarch agent gone ${agentId}`;
  return `its earlier instance on ${host} must end first, but that host is unreachable. ${remedy}`;
}
