/** Repeats an export over gRPC on the schedule of OpenTelemetry's HTTP exporters, whose own code for that is not public. */
import { delay } from "../util/async/abort.ts";
import { backoffMs } from "../util/base/backoff.ts";
import { isBusy } from "./collector-responses.ts";
import type { Transport } from "./exporter-internals.ts";

const MAX_RETRIES = 5;
const [FIRST_PAUSE_MS, MAX_PAUSE_MS, FACTOR] = [1_000, 5_000, 1.5];
const JITTER = 0.2;

/** All attempts share the export's timeout. Unless `retriesWhenBusy`, only an attempt without an answer is repeated. */
export function withRetries(transport: Transport, retriesWhenBusy: boolean): Transport {
  return {
    async send(data, timeoutMs) {
      const deadline = performance.now() + timeoutMs;
      for (let retries = 0; ; retries++) {
        const response = await transport.send(data, deadline - performance.now());
        if (response.status !== "retryable" || retries === MAX_RETRIES || (!retriesWhenBusy && isBusy(response.error))) return response;
        const pauseMs = response.retryInMillis ?? backoffMs(retries, FIRST_PAUSE_MS, MAX_PAUSE_MS, FACTOR) * (1 + JITTER * (2 * Math.random() - 1));
        if (performance.now() + pauseMs >= deadline) return response;
        await delay(pauseMs);
      }
    },
    shutdown: () => transport.shutdown(),
  };
}
