/** A reservation that is labelled with an owner keeps its volumes from the other tenants of its role (6.11). */
import type { Resource } from "../../../wire/gen/mesos/v1/mesos.ts";
import { labelledOwner, OWNER_LABEL } from "../../model/access/task-owner.ts";

export interface OwnedReservation {
  readonly owner: string;
  /** The principal that made the reservation. */
  readonly reserver: string | undefined;
}

/** Labels are part of a resource's identity, so a request cannot get an owned resource by leaving them out. */
export function ownedReservations(resources: readonly Resource[]): OwnedReservation[] {
  return resources.flatMap(({ reservation, reservations }) =>
    [reservation, ...reservations].flatMap((level) => {
      const owner = labelledOwner(level?.labels);
      return owner === undefined ? [] : [{ owner, reserver: level?.principal }];
    }),
  );
}

/** Returns why this principal may not use the resources, or undefined. */
export function foreignReservationDenial(resources: readonly Resource[], principal: string): string | undefined {
  const isForeign = ownedReservations(resources).some(({ owner, reserver }) => owner !== principal && reserver !== principal);
  return isForeign ? `the resources are reserved for another principal (label ${OWNER_LABEL}): use others` : undefined;
}
