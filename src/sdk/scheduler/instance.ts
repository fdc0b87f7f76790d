/** The part of a connection that makes it one of several instances of a framework (18.5). */
import { clusterStoreLimits } from "../../core/model/bounds/store-limits.ts";
import type { Clock } from "../../util/async/clock.ts";
import { MesarchError, type ErrorCode } from "../../util/base/errors.ts";
import { encoded } from "../../wire/encoded.ts";
import { NumberedCall, type Reply } from "../../wire/gen/mesarch/v1/scheduler.ts";
import type { Instance, InstanceStatus } from "../../wire/gen/mesarch/v1/store.ts";
import type { Subscription } from "./subscription.ts";

export interface InstanceOptions extends Omit<Instance, "term"> {
  /** A master has accepted this program before, so a refusal of its credentials is retried. */
  readonly wasAdmitted: boolean;
  /** Addresses that an earlier connection learned. */
  readonly knownMasters: readonly string[];
  readonly onStatus: (status: InstanceStatus) => void;
}

const HEARTBEATS_PER_TIMEOUT = 4;

/** Sends heartbeats until the stream ends. They overtake the calls that wait to be sent. */
export function sendHeartbeats(subscription: Subscription, { takeoverAfterMs, host }: InstanceOptions, clock: Clock): void {
  const heartbeat = encoded(NumberedCall, { number: 0, traceparent: "", heartbeat: true });
  const longestMs = host ? clusterStoreLimits.hostHeartbeatMs : Infinity;
  const intervalMs = Math.min(takeoverAfterMs / HEARTBEATS_PER_TIMEOUT, longestMs);
  let cancel = clock.after(intervalMs, function beat(): void {
    subscription.send(heartbeat, true);
    cancel = clock.after(intervalMs, beat);
  });
  void subscription.ended.then(() => cancel());
}

const storeErrors: { readonly [code: number]: readonly [ErrorCode, remedy?: string] } = {
  400: ["invalid"],
  403: ["refused"],
  409: ["conflict", "Read the key again, and repeat the write with its version."],
  429: ["exhausted", "Delete keys, or other stores: `mesarch store list` shows their sizes."],
};

/** Returns the error for a call to the store that was refused without effect, or undefined for any other reply. */
export function storeRefusal({ code, message }: Reply): MesarchError | undefined {
  const [errorCode, remedy] = storeErrors[code] ?? [];
  return errorCode && new MesarchError(errorCode, message, { remedy });
}
