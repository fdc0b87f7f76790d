import { InterceptingCall, type Interceptor, status } from "@grpc/grpc-js";
import { startTimeout } from "../util/async/timeout.ts";

/**
 * Returns call options that end a gRPC call with DEADLINE_EXCEEDED after a timeout. Use them instead of gRPC's `deadline`, which
 * counts this process's stalls and follows the wall clock. The server sees a cancellation.
 */
export function callTimeout(ms: number, ...others: readonly Interceptor[]): { interceptors: Interceptor[] } {
  const limit: Interceptor = (options, nextCall) => {
    const call = nextCall(options);
    return new InterceptingCall(call, {
      start(metadata, _listener, next) {
        const cancel = startTimeout(ms, () => call.cancelWithStatus(status.DEADLINE_EXCEEDED, `Deadline exceeded after ${ms} ms`));
        next(metadata, {
          onReceiveStatus(result, pass) {
            cancel();
            pass(result);
          },
        });
      },
    });
  };
  return { interceptors: [...others, limit] };
}
