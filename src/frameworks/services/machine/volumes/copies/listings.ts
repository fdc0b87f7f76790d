/**
 * Asks the agent of a copy for its snapshots, because a record never proves that a disk is empty (21.12). A host that is cut off from the
 * masters keeps fetching, and a copy without a task reports nothing. The request is that of the inventory, with another id.
 *
 *   the agent lists            the copy
 *   a set with snapshots       is confirmed with those, so a recovery can use it
 *   a set without snapshots    is confirmed, and is listed as empty
 *   no set                     is listed as empty, unless it was reserved for another principal, whose sets the agent may omit
 *   a set that it cannot read  is asked for again, also if that may be another volume's set
 */
import { encodeInventory, INVENTORY_EXECUTOR, type InventoryPage, parseInventoryPage } from "../../../../../core/model/set-inventory.ts";
import type { SchedulerEvent } from "../../../../../sdk/index.ts";
import { backoffMs } from "../../../../../util/base/backoff.ts";
import type { Service, State } from "../../state.ts";
import { tokenOf } from "../volume-resources.ts";
import type { Listing } from "./copy-state.ts";
import type { CopyRecord, Writer } from "./set-records.ts";
import { updateCopy } from "./set-updates.ts";
import { copyOf, isDue, isVerified, isVolumeAway, wakeSet } from "./sets.ts";

const FIRST_RETRY_MS = 1_000;
const MAX_RETRY_MS = 30_000;
/** An agent that is in contact may hang, as on a stalled disk. */
const MAX_AWAITED_ATTEMPTS = 4;

export function requestListings(state: State, _service: Service, writer: Writer): void {
  for (const copy of writer.set.copies) {
    if (!needsListing(state, writer, copy) || isVolumeAway(state, copy) || state.subscribedAt === undefined) continue;
    const { attempts = 0, retryAt = 0 } = listingOf(state, writer, copy) ?? {};
    if (!isDue(state, writer, retryAt)) continue;
    const listing = {
      id: state.newId(),
      wasWriterGone: writer.set.isGone === true,
      attempts: attempts + 1,
      retryAt: state.now + backoffMs(attempts, FIRST_RETRY_MS, MAX_RETRY_MS),
    };
    state.copies.watch(copy.token).listing = listing;
    requestPage(state, copy, listing.id, undefined);
    isDue(state, writer, listing.retryAt);
  }
}

export function followListings(state: State, event: SchedulerEvent): void {
  if (event.type !== "message" || event.executorId !== INVENTORY_EXECUTOR) return;
  const asked = [...state.copies.byAgent.get(event.agentId)].filter((token) => state.copies.watches.get(token)?.listing !== undefined);
  const page = asked.length === 0 ? undefined : parseInventoryPage(event.data);
  const token = asked.find((each) => state.copies.watch(each).listing!.id === page?.id);
  if (token === undefined) return;
  const writer = state.copies.writers.get(token)!;
  const copy = copyOf(writer, token);
  if (copy !== undefined && needsListing(state, writer, copy)) applyPage(state, writer, copy, page!);
}

/** If the writer is gone, only an answer to a later request counts. */
export function isListedAsEmpty(state: State, writer: Writer, copy: CopyRecord): boolean {
  return isUnreported(copy) && listingOf(state, writer, copy)?.isEmpty === true;
}

/** Such a copy gets no task yet. So the task of an unconfirmed copy is always its first one, unless its agent does not answer. */
export function awaitsListing(state: State, writer: Writer, copy: CopyRecord): boolean {
  return !copy.isConfirmed && isUnreported(copy) && (listingOf(state, writer, copy)?.attempts ?? 0) <= MAX_AWAITED_ATTEMPTS;
}

/** A framework gets its principal when the cluster is secured, but its earlier reservations do not. Releases up to 0.9.0 then omit their sets. */
export function hasOtherPrincipal(state: State, writer: Writer): boolean {
  return (writer.principal ?? "") !== (state.settings.principal ?? "");
}

function needsListing(state: State, writer: Writer, copy: CopyRecord): boolean {
  const isInDoubt = isUnreported(copy) && (!copy.isConfirmed || writer.set.isGone === true);
  return isInDoubt && isVerified(state, writer) && !isListedAsEmpty(state, writer, copy);
}

/** It has reported no snapshot, and neither a task nor the inventory is going to report one. */
function isUnreported({ snapshots, task, isUnlisted }: CopyRecord): boolean {
  return snapshots.length === 0 && task === undefined && isUnlisted !== true;
}

function listingOf(state: State, { set }: Writer, { token }: CopyRecord): Listing | undefined {
  const listing = state.copies.watches.get(token)?.listing;
  return listing?.wasWriterGone === (set.isGone === true) ? listing : undefined;
}

function applyPage(state: State, writer: Writer, copy: CopyRecord, { id, address, sets, isIncomplete, next }: InventoryPage): void {
  const found = sets.find(({ volumeId }) => tokenOf(volumeId) === copy.token);
  if (found === undefined && next !== undefined) return requestPage(state, copy, id, next);
  const mayBeOmitted = isIncomplete === true || hasOtherPrincipal(state, writer);
  // An agent may be unable to see the sets on a failed disk.
  if (isVolumeAway(state, copy) || (found === undefined ? mayBeOmitted : found.isUnreadable === true)) return;
  if (found !== undefined && (found.state.lineage !== writer.set.lineage || found.state.role !== "copy")) return;
  if (found !== undefined)
    updateCopy(state, writer, copy.token, { address, snapshots: found.snapshots, replaced: found.replaced, isConfirmed: true });
  state.copies.watch(copy.token).listing!.isEmpty = found === undefined || found.snapshots.length === 0;
  wakeSet(state, writer);
}

function requestPage(state: State, { agentId }: CopyRecord, id: string, from: string | undefined): void {
  state.calls.push({ type: "message", agentId, executorId: INVENTORY_EXECUTOR, data: encodeInventory({ id, from }) });
}
