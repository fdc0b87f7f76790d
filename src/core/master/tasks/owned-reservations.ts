/** A reservation that is labelled with an owner keeps its volumes from the other tenants of its role (6.11). */
import type { Resource } from "../../../wire/gen/mesos/v1/mesos.ts";
import { labelledOwner, OWNER_LABEL } from "../../model/access/task-owner.ts";
import type { Tables } from "../../registry/tables.ts";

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

/** The owner that a reservation names, and the principals to which volumes of that owner were transferred. */
export function ownerAndHeirs({ owners }: Pick<Tables, "owners">, owner: string): string[] {
  return [owner, ...(owners.get(owner)?.heirs ?? [])];
}

/**
 * Returns why `principal` may not use the resources through the framework, or undefined. After a transfer, only the framework that has
 * made a reservation knows whose it is.
 */
export function foreignReservationDenial(tables: Tables, frameworkId: string, resources: readonly Resource[], principal: string): string | undefined {
  const isForeign = ownedReservations(resources).some(({ owner, reserver }) => {
    if (reserver === principal) return false;
    const entitled = ownerAndHeirs(tables, owner);
    return !entitled.includes(principal) || (entitled.length > 1 && reserver !== tables.frameworks.get(frameworkId)!.principal);
  });
  return isForeign ? `the resources are reserved for another principal (label ${OWNER_LABEL}): use others` : undefined;
}
