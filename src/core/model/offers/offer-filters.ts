/** A framework's `offer_filters`: the minimum resources of an offer in each role. */
import type { FrameworkInfo } from "../../../wire/gen/mesos/v1/mesos.ts";
import { type Checked, accept, refuse } from "../checked.ts";
import { limits } from "../bounds/limits.ts";
import { THOUSANDTHS } from "../resources/scalars.ts";

/** Alternatives, each a list of quantities in thousandths. An offer must cover one alternative completely. An empty list allows any offer. */
export type Minimum = readonly (readonly (readonly [name: string, amount: number])[])[];

/** Returns the minimums by role. Roles without their own minimum are omitted. */
export function readOfferFilters({ offerFilters }: Pick<FrameworkInfo, "offerFilters">): Checked<ReadonlyMap<string, Minimum>> {
  const minimums = new Map<string, Minimum>();
  for (const [role, { minAllocatableResources }] of Object.entries(offerFilters)) {
    if (minAllocatableResources === undefined) continue;
    const minimum = minAllocatableResources.quantities.map(({ quantities }) =>
      Object.entries(quantities).map(([name, { value = 0 }]) => [name, value * THOUSANDTHS] as const),
    );
    const amounts = minimum.flat();
    if (minimum.some((all) => all.length === 0)) return refuse("Resource quantities must contain at least one quantity");
    // Limited because every quantity is checked for each potential offer.
    if (amounts.length > limits.minimumQuantities) return refuse(`there are more than ${limits.minimumQuantities} resource quantities for one role`);
    const wrong = amounts.find(([, amount]) => !(amount >= 0 && amount < Infinity));
    if (wrong !== undefined) return refuse(`Invalid resource quantity for '${wrong[0]}'`);
    minimums.set(role, minimum);
  }
  return accept(minimums);
}
