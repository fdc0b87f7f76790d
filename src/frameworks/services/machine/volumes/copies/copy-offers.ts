/** Adjusts the reservation of a copy between two of its tasks: it grows the volumes, reserves or releases room for the instance, or destroys them. */
import { type Offer, type Offer_Operation, OfferPool, ResourceRequest, unreserveOperation } from "../../../../../sdk/index.ts";
import { sameContent } from "../../../../../util/base/same-content.ts";
import { scalarsOf } from "../../../../common/task-parts.ts";
import type { App } from "../../../definitions/app.ts";
import type { VolumeRecord } from "../../records.ts";
import { currentVersion, type Service, type State } from "../../state.ts";
import { asRetired, mayDestroy } from "../destruction.ts";
import { portKey } from "../peers.ts";
import { HEADROOM_WAIT_MS, needsGrowth, planReservation } from "../reservation-plan.ts";
import { offeredFor, offeredVolumes, releaseOperations, reservedPorts, reservedScalar } from "../volume-resources.ts";
import { constraintProblem, guestProblem } from "./copy-placement.ts";
import type { CopyRecord, Writer } from "./set-records.ts";
import { destroyCopy, updateCopy } from "./set-updates.ts";
import { COPY_AMOUNTS, copyOf, isTransferring, isVerified, sizedFor, targetOf, volumeOf, wakeSet } from "./sets.ts";
import { isContained } from "./surplus.ts";
import { dropWaiting } from "./task-slots.ts";
import { noteRoom } from "./transfers.ts";

/** Operations that the masters reject must not use up every offer of the agent. */
export const RETRY_MS = 2_000;

/** Returns false if no copy needs the offer for that. */
export function prepareCopies(state: State, offer: Offer): boolean {
  for (const token of [...state.copies.byAgent.get(offer.agentId?.value ?? "")]) {
    const writer = state.copies.writers.get(token)!;
    const [service, copy] = [state.services.get(writer.serviceId), copyOf(writer, token)];
    if (service === undefined || copy === undefined || copy.task !== undefined || writer.role !== offer.allocationInfo?.role) continue;
    if (!isVerified(state, writer) || copy.isUnlisted === true) continue;
    const operations = (copy.isSurplus === true ? destroy : prepare)(state, service, writer, copy, offer);
    const watch = state.copies.watch(token);
    if (operations.length === 0 || state.now < watch.operateAt) continue;
    watch.operateAt = state.now + RETRY_MS;
    state.calls.push({ type: "accept", offerId: offer.id?.value ?? "", operations, refuseSeconds: 0 });
    return true;
  }
  return false;
}

/** The proof is repeated for each attempt, so an earlier decision destroys nothing (21.12). */
function destroy(state: State, service: Service, writer: Writer, copy: CopyRecord, offer: Offer): Offer_Operation[] {
  const volume = volumeOf(writer, copy);
  const destruction = { reason: "surplus", isContained: isContained(state, service, writer, copy) } as const;
  const isProven = mayDestroy(destruction);
  const exists = offeredVolumes(volume, offer) !== undefined;
  if (isProven && exists) return releaseOperations(asRetired(volume, destruction), offer, true);
  if (isProven) destroyCopy(state, writer, copy, destruction);
  else if (exists) updateCopy(state, writer, copy.token, { isSurplus: undefined });
  return [];
}

function prepare(state: State, service: Service, writer: Writer, copy: CopyRecord, offer: Offer): Offer_Operation[] {
  const app = sizedFor(currentVersion(service).app, writer);
  const isTarget = isTransferring(writer) && targetOf(writer) === copy;
  if (isTarget && writer.set.transfer!.stage !== "reserving") return [];
  const wanted = isTarget ? roomFor(app, writer, copy) : { amounts: COPY_AMOUNTS, ports: undefined };
  const scalars = { cpus: 0, mem: 0, disk: 0, gpus: 0, ...wanted.amounts };
  const watch = state.copies.watch(copy.token);
  const awaitsHeadroom = !isTarget && state.now < (watch.unsettledSince ?? state.now) + HEADROOM_WAIT_MS;
  const heldPorts = state.holds.portsOn(copy.agentId);
  const plan = planReservation({ ...volumeOf(writer, copy), ...wanted }, { ...app, ...scalars }, offer, true, heldPorts, awaitsHeadroom);
  if (plan === undefined) return [];
  const { amounts, ports, disks } = plan.record;
  if (!sameContent([amounts, ports, disks], [copy.amounts, copy.ports, copy.disks])) {
    updateCopy(state, writer, copy.token, { amounts, ports, disks });
    // The waiting task names the volumes with their sizes.
    if (!sameContent(disks, copy.disks)) dropWaiting(state, copy.token);
  }
  const operations = [...plan.operations, ...(isTarget || plan.operations.length > 0 ? [] : surplusOperations(plan.record, plan.spareDisk, offer))];
  const isSettled = isTarget || (operations.length === 0 && !plan.lacksHeadroom && !needsGrowth(plan.record, app));
  watch.unsettledSince = isSettled ? undefined : (watch.unsettledSince ?? state.now);
  if (!isTarget) return operations;
  const reason = constraintProblem(state, service, writer, offer) ?? guestProblem(state, service, writer, offer) ?? missingRoom(plan.record, offer);
  watch.noRoom = reason === undefined ? undefined : { since: watch.noRoom?.since ?? state.now, reason };
  wakeSet(state, writer);
  if (reason !== undefined) return operations;
  noteRoom(state, state.copies.writers.get(copy.token)!);
  return [];
}

/** The instance keeps its ports if they are free on the new host. */
function roomFor(app: App, writer: Writer, copy: CopyRecord): Pick<VolumeRecord, "amounts" | "ports"> {
  const amounts: Record<string, number> = { ...COPY_AMOUNTS };
  for (const { name = "", scalar } of scalarsOf(app)) amounts[name] = Math.max(amounts[name] ?? 0, scalar!.value!);
  const ports = app.ports.flatMap((port, position) => {
    const key = portKey(port, position);
    return port.hostPort === undefined ? [] : [[key, port.hostPort || (copy.ports?.[key] ?? writer.ports?.[key] ?? 0)] as const];
  });
  return { amounts, ports: writer.ports && Object.fromEntries(ports) };
}

function missingRoom(volume: VolumeRecord, offer: Offer): string | undefined {
  if (Object.values(volume.ports ?? {}).includes(0)) return "it has no free port";
  const resources = [...Object.entries(volume.amounts).map(([name, amount]) => reservedScalar(volume, name, amount)), ...reservedPorts(volume)];
  const missing = new OfferPool(offer).match(new ResourceRequest(resources));
  return typeof missing === "string" ? `it lacks ${missing} for the instance, or the role's quota does` : undefined;
}

/** Releases the room that an instance has left behind, or that a failed transfer has reserved. */
function surplusOperations(volume: VolumeRecord, spareDisk: number, offer: Offer): Offer_Operation[] {
  const surplus = offeredFor(volume, offer).flatMap((resource) => {
    const { name = "", scalar, disk } = resource;
    if (disk?.persistence !== undefined || disk?.source !== undefined) return [];
    if (scalar === undefined) return [resource];
    const value = name === "disk" ? spareDisk : Math.round((scalar.value! - (volume.amounts[name] ?? 0)) * 1_000) / 1_000;
    return value > 0 ? [{ ...resource, scalar: { value } }] : [];
  });
  return surplus.length === 0 ? [] : [unreserveOperation(surplus)];
}
