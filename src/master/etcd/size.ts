import { QUOTA_METRIC, readMemberMetrics } from "./member-metrics.ts";
import type { EtcdTls } from "./options.ts";

const QUOTA_AGE_MAX_MS = 60_000;

/** Room that any write may ask for: a request is no larger than this by far. */
const REQUEST_BYTES = 2 * 1024 * 1024;

export interface MemberSize {
  /** Of the file, which only defragmentation makes smaller. */
  readonly fileBytes: number;
  /** Of that, what is not free to be written again. */
  readonly inUseBytes: number;
}

/**
 * What of a member's quota is gone. Below the quota only what is in use counts, as what compaction freed is written again;
 * but a member refuses by the size of its file, however much of it is free.
 */
export function countedBytes({ fileBytes, inUseBytes }: MemberSize, quotaBytes: number): number {
  return quotaBytes > 0 && fileBytes + REQUEST_BYTES >= quotaBytes ? fileBytes : inUseBytes;
}

/** Reads a member's storage quota, which etcd before 3.6 tells only among its metrics. Asks at most once a minute. */
export class QuotaReader {
  readonly #tls: () => EtcdTls | undefined;
  #quotaBytes = 0;
  #readAt = -Infinity;

  constructor(tls: () => EtcdTls | undefined) {
    this.#tls = tls;
  }

  /** In bytes; 0 if the member does not say, or has none. */
  async read(address: string, timeoutMs: number): Promise<number> {
    if (performance.now() - this.#readAt < QUOTA_AGE_MAX_MS) return this.#quotaBytes;
    try {
      const metrics = await readMemberMetrics(address, this.#tls(), timeoutMs);
      this.#quotaBytes = Math.max(0, metrics.get(QUOTA_METRIC) ?? 0);
      this.#readAt = performance.now();
    } catch {
      // Metrics may be closed off or slow; the size is worth having without the quota.
    }
    return this.#quotaBytes;
  }
}
