/** Gives each service an address that is unique in its group. It is a hash of the id, so only a collision must be stored (22.1). */
import { createHash } from "node:crypto";
import { STABLE_ADDRESS_RANGE } from "../../../../../core/model/network/group-table.ts";
import { parentOf } from "../../../definitions/ids.ts";
import { taskName } from "../../../launch/task-info.ts";
import type { ServiceRecord } from "../../../machine/records.ts";
import { type Service, type State, updateService } from "../../../machine/state.ts";
import { StableState } from "./stable-state.ts";

type Addressed = Pick<ServiceRecord, "id" | "addressProbe">;

const [FIRST_OCTET = 0, SECOND_OCTET = 0] = STABLE_ADDRESS_RANGE.split(".").map(Number);

/** The range has 512 blocks of 256 addresses. No address ends in 0 or 255, because some programs reject those. */
export function stableAddressOf({ id, addressProbe = 0 }: Addressed): string {
  const hash = createHash("sha256").update(`${addressProbe} ${id}`).digest();
  const block = hash.readUInt16BE(0) % 512;
  return [FIRST_OCTET, SECOND_OCTET + (block >> 8), block & 255, 1 + (hash.readUInt32BE(2) % 254)].join(".");
}

export function isAddressFree(state: State, record: Addressed): boolean {
  return !state.of(StableState).holders.has(slotOf(record));
}

/** An earlier release may have created either service, so the older one keeps the address. Call `readdressDisplaced` afterwards. */
export function claimAddress(state: State, service: Service): void {
  const stable = state.of(StableState);
  const slot = slotOf(service.record);
  const rival = stable.holders.get(slot);
  if (rival !== undefined && rankOf(rival) < rankOf(service)) return void stable.displaced.add(service);
  if (rival !== undefined) stable.displaced.add(rival);
  stable.holders.set(slot, service);
}

/** It stores the records of the services, so their versions must have been stored. */
export function readdressDisplaced(state: State): void {
  for (const service of state.of(StableState).displaced) {
    let addressProbe = 0;
    while (!isAddressFree(state, { id: service.record.id, addressProbe })) addressProbe += 1;
    updateService(state, service, { addressProbe });
    claimAddress(state, service);
  }
  state.of(StableState).displaced.clear();
}

export function releaseAddress(state: State, { record }: Service): void {
  state.of(StableState).holders.delete(slotOf(record));
}

/** The groups `/a.b` and `/b/a` have one search domain, and so one table. */
function slotOf(record: Addressed): string {
  return `${taskName(parentOf(record.id))} ${stableAddressOf(record)}`;
}

function rankOf({ record }: Service): string {
  return `${record.createdAt ?? ""} ${record.id}`;
}
