/** Sends the probes of I88 to real masters. */
import { setTimeout as delay } from "node:timers/promises";
import { credentials, Metadata, status } from "@grpc/grpc-js";
import { type OperatorResponse, OperatorServiceClient } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import type { Recorder } from "../../history/recorder.ts";
import { PROBE_EVERY_MS, PROBE_REQUEST, PROBE_TIMEOUT_MS, probeOutcome } from "../../history/service-probe.ts";
import { monotonicMs } from "../monotonic.ts";

const CHANNEL = {
  "grpc.initial_reconnect_backoff_ms": 100,
  "grpc.max_reconnect_backoff_ms": 100,
  "grpc.use_local_subchannel_pool": 1,
  "grpc.enable_http_proxy": 0,
};

export async function keepProbing(addresses: readonly string[], recorder: Recorder, signal: AbortSignal): Promise<void> {
  const clients = new Map<string, OperatorServiceClient>();
  const call = (address: string): Promise<OperatorResponse | undefined> =>
    new Promise((resolve) => {
      const client = clients.get(address) ?? new OperatorServiceClient(address, credentials.createInsecure(), CHANNEL);
      clients.set(address, client);
      client.call(PROBE_REQUEST, new Metadata(), { deadline: Date.now() + PROBE_TIMEOUT_MS }, (error, response) => {
        // After a cut link, TCP's backoff would keep this connection silent for longer than the master is.
        if (error?.code === status.DEADLINE_EXCEEDED && clients.get(address) === client) {
          clients.delete(address);
          client.close();
        }
        resolve(error === null ? response : undefined);
      });
    });

  while (!signal.aborted) {
    void probeOutcome(monotonicMs(), addresses.map(call)).then((event) => signal.aborted || recorder.record(event));
    await delay(PROBE_EVERY_MS, undefined, { signal }).catch(() => {});
  }
  for (const client of clients.values()) client.close();
}
