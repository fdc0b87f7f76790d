/** `offer_filters` of a framework: what offers in a role have at least. */
import type { FrameworkInfo } from "../wire/gen/mesos/v1/mesos.ts";
import { type Checked, accept, refuse } from "./checked.ts";
import { limits } from "./limits.ts";
import { THOUSANDTHS } from "./resources/scalars.ts";

/** All of any one of these, in thousandths by name. Without any, everything will do. */
export type Minimum = readonly (readonly (readonly [name: string, amount: number])[])[];

/** By role; those without a minimum of their own are left out. */
export function readOfferFilters({ offerFilters }: Pick<FrameworkInfo, "offerFilters">): Checked<ReadonlyMap<string, Minimum>> {
  const minimums = new Map<string, Minimum>();
  for (const [role, { minAllocatableResources }] of Object.entries(offerFilters)) {
    if (minAllocatableResources === undefined) continue;
    const minimum = minAllocatableResources.quantities.map(({ quantities }) =>
      Object.entries(quantities).map(([name, { value = 0 }]) => [name, value * THOUSANDTHS] as const),
    );
    const amounts = minimum.flat();
    if (minimum.some((all) => all.length === 0)) return refuse("Resource quantities must contain at least one quantity");
    // Each is looked at whenever something could be offered.
    if (amounts.length > limits.minimumQuantities) return refuse(`there are more than ${limits.minimumQuantities} resource quantities for one role`);
    const wrong = amounts.find(([, amount]) => !(amount >= 0 && amount < Infinity));
    if (wrong !== undefined) return refuse(`Invalid resource quantity for '${wrong[0]}'`);
    minimums.set(role, minimum);
  }
  return accept(minimums);
}
