/** Sends the report of a `ChangeReporter` to the leader. */
import { type ChannelCredentials, status } from "@grpc/grpc-js";
import type { RecordChange } from "../../wire/gen/mesarch/v1/history.ts";
import { callLeader } from "./leader-call.ts";

/** A leader of release 0.9.0 takes the call for an empty one. */
const FINAL: ReadonlySet<unknown> = new Set([status.INVALID_ARGUMENT, status.PERMISSION_DENIED, status.FAILED_PRECONDITION]);

/** Asks all these masters, of which only the leader accepts it. Resolves with false if that refuses it, and rejects if none leads. */
export function reportToLeader(masters: readonly string[], value: RecordChange, credentials: ChannelCredentials | undefined): Promise<boolean> {
  const send = (address: string): Promise<boolean> =>
    callLeader(address, { allowStale: false, call: { $case: "recordChange", value } }, credentials).then(
      () => true,
      (error: unknown) => (FINAL.has((error as { code?: unknown }).code) ? false : Promise.reject(error)),
    );
  return Promise.any(masters.map(send));
}
