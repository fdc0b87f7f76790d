/** Keeps the end of a shared capacity for owners that hold little, so that a few large owners cannot shut out the others. */

const RESERVED_FRACTION = 0.1;

/**
 * Returns how much of the capacity must stay free after an owner has grown to `held`. In the last tenth, an owner may hold only as
 * much as it leaves free. So one owner can get nine tenths, and each further one half of the rest.
 */
export function reserveFor(held: number, capacity: number): number {
  return Math.min(held, Math.floor(capacity * RESERVED_FRACTION));
}
