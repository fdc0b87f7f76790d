/** Validates and stores the role weights that operators set. */
import { idError, newNameError } from "../../model/ids.ts";
import { roleError, topLevelOf } from "../../model/offers/roles.ts";
import * as allocation from "../offers/allocation.ts";
import * as offers from "../offers/offers.ts";
import { afterwards, inSteps } from "../state/in-steps.ts";
import type { MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";

/** The cost of writing one weight, in items of a step's budget. */
const WEIGHT_COST = 10;

/** Returns the reason if no weight can be set for the role. */
export function weightedRoleError(state: MasterState, role: string): string | undefined {
  const isKnown = state.tables.weights.has(role);
  return roleError(role) ?? (role.includes("/") ? undefined : idError(role)) ?? (isKnown ? undefined : newNameError("role", role));
}

export function isWeight(weight: number): boolean {
  return weight > 0 && Number.isFinite(weight);
}

export function setWeights(state: MasterState, tx: Tx, weights: readonly { readonly role: string; readonly weight: number }[]): void {
  inSteps(
    state,
    tx,
    weights,
    (next, { role, weight }) => {
      // Store even the default weight. Without a row, the next leader would use the weight from its configuration.
      next.put({ table: "weights", id: role, record: { role, weight } });
      state.allocator.setWeight(role, weight);
    },
    WEIGHT_COST,
  );
  afterwards(state, tx, (next) => {
    // Outstanding offers reflect the old weights, so rescind them (Mesos 6.5).
    offers.rescindBelow(state, next, new Set(weights.map(({ role }) => topLevelOf(role))));
    allocation.request(state, next.now);
  });
}
