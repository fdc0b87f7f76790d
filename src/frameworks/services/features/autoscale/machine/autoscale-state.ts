/** The state of an autoscaled service in memory. Only its count is stored, so a takeover begins the delay again. */
import type { Autoscale } from "../../../definitions/autoscale.ts";
import type { AutoscaleView } from "../../../views.ts";
import type { Service } from "../../../machine/state.ts";
import type { Need } from "./decision.ts";
import type { Gap } from "./measurement.ts";

export interface AutoscaleState {
  /** The field and the count to which `needs` and `hold` apply. */
  readonly autoscale: Autoscale;
  count: number;
  reviewedAt: number;
  needs: readonly Need[];
  view: AutoscaleView;
  gap: (Gap & { readonly since: number }) | undefined;
  hold: Hold | undefined;
  /** The message of the last hold that was recorded as an event at this count. */
  recordedHold: string | undefined;
  /** The earliest time for the next attempt to add instances. */
  growsAt: number;
  /** The count before instances were added, until those are ready. */
  grownFrom: number | undefined;
}

/** Why the service has fewer instances than its load needs. It has no figures that change with each measurement. */
export interface Hold {
  readonly message: string;
  readonly remedy: string;
}

export class Autoscaled {
  /** The ids of the services whose current version has `autoscale`. */
  readonly ids = new Set<string>();
  readonly byService = new WeakMap<Service, AutoscaleState>();
}
