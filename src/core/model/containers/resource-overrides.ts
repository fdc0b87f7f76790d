/** Settings of a container's control group that replace those derived from its task's resources. An absent field changes nothing. */
export interface ResourceOverrides {
  readonly cpuShares?: number | undefined;
  /** Processors' worth of time. */
  readonly cpus?: number | undefined;
  /** Infinity lifts the limit. */
  readonly cpuQuotaUs?: number | undefined;
  readonly cpuPeriodUs?: number | undefined;
  /** Lists such as `0-3,8`. */
  readonly cpusetCpus?: string | undefined;
  readonly cpusetMems?: string | undefined;
  readonly memoryBytes?: number | undefined;
  readonly memoryReservationBytes?: number | undefined;
  /** Memory and swap together. Infinity allows any amount of swap. */
  readonly memorySwapBytes?: number | undefined;
  readonly swappiness?: number | undefined;
  readonly disablesOomKill?: boolean | undefined;
  readonly oomScoreAdjustment?: number | undefined;
  readonly maxProcesses?: number | undefined;
}
