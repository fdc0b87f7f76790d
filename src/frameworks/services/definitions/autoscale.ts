/** The field `autoscale`: the range in which the framework chooses a service's number of instances, and the load that decides it. */

/** It has at least one of the two targets. The defaults of the last two fields are not stored. */
export interface Autoscale {
  readonly min: number;
  readonly max: number;
  /** The average use of an instance, in percent of its `cpus`. */
  readonly cpuPercent?: number | undefined;
  /** For each instance. */
  readonly requestsPerSecond?: number | undefined;
  /** The load must stay low for this long before instances are removed. */
  readonly scaleDownDelaySeconds?: number | undefined;
  /** The CPU use of an instance counts once it has been ready for this long. */
  readonly warmupSeconds?: number | undefined;
}

export const DEFAULT_SCALE_DOWN_DELAY_SECONDS = 300;
export const DEFAULT_WARMUP_SECONDS = 30;

export function withinRange({ min, max }: Autoscale, count: number): number {
  return Math.min(max, Math.max(min, count));
}

/** An autoscaled service counts with its maximum against its owner's limit, so that the framework never has to refuse its own decision. */
export function claimedInstances({ instances, autoscale }: { readonly instances: number; readonly autoscale?: Autoscale | undefined }): number {
  return instances === 0 ? 0 : (autoscale?.max ?? instances);
}
