/** Releases the headroom that was reserved twice for a writer or a copy whose task is running (21.11). */
import { type Offer, type Resource, unreserveOperation } from "../../../../../sdk/index.ts";
import { currentVersion, type State } from "../../state.ts";
import { headroomOf, isRootSpace, reservationTokenOf } from "../volume-resources.ts";
import { RETRY_MS } from "./copy-offers.ts";
import { copyOf, isTransferring, isVerified, sizedFor } from "./sets.ts";

/** Returns false if the offer has no such headroom. */
export function releaseSpareHeadroom(state: State, offer: Offer): boolean {
  const spare: Resource[] = [];
  for (const resource of offer.resources.filter(isRootSpace)) {
    const token = reservationTokenOf(resource) ?? "";
    const value = Math.round((resource.scalar!.value! - (idleDiskOf(state, token) ?? Infinity)) * 1_000) / 1_000;
    if (value <= 0 || state.now < state.copies.watch(token).operateAt) continue;
    state.copies.watch(token).operateAt = state.now + RETRY_MS;
    spare.push({ ...resource, scalar: { value } });
  }
  if (spare.length === 0) return false;
  state.calls.push({ type: "accept", offerId: offer.id?.value ?? "", operations: [unreserveOperation(spare)], refuseSeconds: 0 });
  return true;
}

/** The MiB of the root disk that stay reserved beside the task of this volume. Undefined while its reservation may be changing. */
function idleDiskOf(state: State, token: string): number | undefined {
  const writer = state.copies.writers.get(token);
  const service = state.services.get(writer?.serviceId ?? "");
  if (writer === undefined || service === undefined || !isVerified(state, writer) || isTransferring(writer)) return undefined;
  const copy = copyOf(writer, token);
  const instance = state.instances.byTaskId.get(writer.set.launch?.taskId ?? "");
  if (copy === undefined ? instance?.phase !== "running" : copy.task === undefined) return undefined;
  const app = copy === undefined ? instance!.app : sizedFor(currentVersion(service).app, writer);
  const { disks, amounts } = copy ?? writer;
  const headroom = headroomOf(disks, app);
  return headroom === 0 ? undefined : headroom + Math.max(0, (amounts["disk"] ?? 0) - (copy === undefined ? app.disk : 0));
}
