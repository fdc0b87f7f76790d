/** The recent load of a service, on which autoscaling decides. A value that is missing or stale is absent, never 0. */
export interface ServiceLoad {
  /** The cores that each instance uses, by task id. An instance without a recent sample has no entry. */
  readonly cpus: ReadonlyMap<string, number>;
  /** The sum over all ingresses. Absent unless each live ingress has reported recently. */
  readonly requestsPerSecond?: number | undefined;
  /** The host of an ingress that may have served the service and has recently left. Its HAProxy may still serve requests that the sum lacks. */
  readonly departedIngress?: string | undefined;
}

export interface LoadSource {
  loadOf(serviceId: string): ServiceLoad;
}
