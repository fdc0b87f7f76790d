/** Serves grpc.health.v1 with the same results as the HTTP probes. It needs no credentials. */
import { type Server, status as grpcStatus } from "@grpc/grpc-js";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { isReady, type Readiness } from "../../core/model/readiness.ts";
import { HealthCheckResponse_ServingStatus as Status, type HealthServer, HealthService } from "../../wire/gen/grpc/health/v1/health.ts";
import { newestOnly } from "./newest-only.ts";
import { Shares } from "../../util/base/shares.ts";
import { consumerOf } from "../../core/model/bounds/consumer.ts";
import { callerOrUnauthenticated } from "./authentication.ts";

type Condition = (readiness: Readiness) => boolean | undefined;

/** By service name. A condition is undefined for a service that this daemon does not have. */
const SERVICES: ReadonlyMap<string, Condition> = new Map<string, Condition>([
  ["", isReady],
  ["readiness", isReady],
  ["liveness", () => true],
  ["leader", (readiness) => readiness.isLeader && isReady(readiness)],
]);
/** Readiness depends on the time, too, so it is polled: once for all watchers, and only while there are any. */
const POLL_MS = 100;
/** Each poll and each change visits all watchers in one step of the event loop. */
const MAX_WATCHERS = 256;

export function serveHealth(server: Server, readiness: () => Readiness, clock: Clock = systemClock): void {
  const watchers = new Set<(current: Readiness) => void>();
  const shares = new Shares(MAX_WATCHERS);
  let cancelPoll: (() => void) | undefined;
  const poll = (): void => {
    cancelPoll = clock.after(POLL_MS, poll);
    const current = readiness();
    for (const update of watchers) update(current);
  };
  const implementation: HealthServer = {
    check: ({ request }, respond) => {
      const status = statusOf(request.service, readiness());
      if (status === Status.SERVICE_UNKNOWN) respond({ code: grpcStatus.NOT_FOUND, details: "unknown service" });
      else respond(null, { status });
    },
    watch: (stream) => {
      stream.on("error", () => {});
      if (stream.cancelled) return;
      const consumer = consumerOf(callerOrUnauthenticated(stream));
      if (!shares.tryAcquire(consumer)) {
        return void stream.emit("error", { code: grpcStatus.RESOURCE_EXHAUSTED, details: "this caller has too many health watchers; use Check" });
      }
      const send = newestOnly(stream);
      let last: Status | undefined;
      const update = (current: Readiness): void => {
        const status = statusOf(stream.request.service, current);
        if (status !== last) send({ status });
        last = status;
      };
      const leave = (): void => {
        if (!watchers.delete(update)) return;
        shares.release(consumer);
        if (watchers.size === 0) cancelPoll?.();
      };
      stream.once("cancelled", leave).once("close", leave);
      if (watchers.add(update).size === 1) poll();
      else update(readiness());
    },
  };
  server.addService(HealthService, implementation);
}

function statusOf(service: string, readiness: Readiness): Status {
  const isServing = SERVICES.get(service)?.(readiness);
  return isServing === undefined ? Status.SERVICE_UNKNOWN : isServing ? Status.SERVING : Status.NOT_SERVING;
}
