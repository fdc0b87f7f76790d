/** The events that a simulated run records about notifications and autoscaling. A `term` has the form `GENERATION-NUMBER`. */

export interface MonitoringObservations {
  /** A channel has received a notification. */
  readonly alertReceived: {
    readonly channel: string;
    readonly term: string;
    readonly id: string;
    readonly event: string;
    /** The items, such as `host/a1` or `service//web`. */
    readonly subjects: readonly string[];
    /** The hosts among them that only take no new tasks. */
    readonly impaired?: readonly string[];
    readonly createdAt: number;
    /** The sending term had loaded it from its store, or had seen its write confirmed. */
    readonly isStored: boolean;
    /** The channel's response is lost, so the sender must repeat it. */
    readonly isUnanswered?: true;
    /** The channel has not received it after all: the sender has given it up, and warns of that. */
    readonly isRefused?: true;
  };
  /** A channel has received a substitute for the notification with this id. */
  readonly alertSubstituted: { readonly channel: string; readonly id: string };
  /** While this is on, each process of the service exits within a few seconds. */
  readonly serviceOutage: { readonly service: string; readonly on: boolean };
  /** All problems are over, and these channels have had the time to receive everything. */
  readonly alertsSettled: { readonly channels: readonly string[] };
  /** The service has been created with `min` instances. Only autoscaling changes that number. */
  readonly autoscaleRange: { readonly service: string; readonly min: number; readonly max: number; readonly delayMs: number };
  /** A term has begun to autoscale the service, and has loaded this count. */
  readonly autoscaleTerm: { readonly term: string; readonly count: number };
  /** The autoscaler has read the load. The other fields follow from the reports that the simulation has sent to this term. */
  readonly autoscaleReview: {
    readonly term: string;
    /** The least number of instances that any of the valid reports asks for, as a fraction. */
    readonly demand: number;
    /** The instances or ingresses that lack a valid report. */
    readonly missing: readonly string[];
  };
  /** The autoscaler has changed the count. The change may or may not get stored. */
  readonly autoscaleResize: { readonly resize: number; readonly term: string; readonly from: number; readonly to: number };
  readonly autoscaleResizeStored: { readonly resize: number };
  /** The count at the end of the run, when `demand` instances would be exactly on target. */
  readonly autoscaleSettled: { readonly count: number; readonly demand: number };
}
