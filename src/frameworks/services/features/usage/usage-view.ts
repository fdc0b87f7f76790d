/** The response of `GET /mesarch/v1/usage/ID`: a service's last day. Times are milliseconds since 1970. */
export interface UsageView {
  /** The start of the first interval. */
  readonly from: number;
  readonly stepMs: number;
  /** All series have one value for each interval, which is null where nothing was measured. Each is a total over the instances. */
  readonly cpus: UsageSeries;
  readonly memoryBytes: UsageSeries;
  readonly requestsPerSecond: UsageSeries;
  /** Responses with a status of 500 or above, and requests that reached no instance. */
  readonly errorsPerSecond: UsageSeries;
  readonly instances: UsageSeries;
  readonly rollouts: readonly RolloutMark[];
}

export type UsageSeries = readonly (number | null)[];

export interface RolloutMark {
  readonly at: number;
  readonly version: string;
}
