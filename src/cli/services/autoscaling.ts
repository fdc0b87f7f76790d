/** Shows the range and the load of an autoscaled service. */
import type { App } from "../../frameworks/services/definitions/app.ts";
import { describeLoad } from "../../frameworks/services/features/autoscale/machine/autoscale-views.ts";
import type { ServiceView } from "../../frameworks/services/views.ts";
import { age } from "../output/render.ts";

/** Follows the count in a list, as in `3/3 (2-10)`. */
export function rangeOf({ autoscale }: App): string {
  return autoscale === undefined ? "" : ` (${autoscale.min}-${autoscale.max})`;
}

export function autoscaleLines({ id, app, autoscaling }: ServiceView, now: number): string[] {
  if (app.autoscale === undefined) return [];
  const range = `autoscale: ${app.autoscale.min} to ${app.autoscale.max} instances`;
  if (autoscaling === undefined) return [range];
  if (app.instances === 0) return [`${range}; suspended. To resume it, run mesarch service scale ${id} ${app.autoscale.min}`];
  const { scalesDownAt } = autoscaling;
  const outlook = scalesDownAt === undefined ? "" : `; scales down in ${age(Math.max(0, scalesDownAt - now))} if the load stays low`;
  return [`${range}; ${describeLoad(app.autoscale, app.cpus, autoscaling)}${outlook}`];
}
