/** A client that keeps asking all masters for the status, and records whether a leader served it (I88). */
import { isServing } from "../../src/core/model/availability.ts";
import type { OperatorRequest, OperatorResponse } from "../../src/wire/gen/mesarch/v1/operator.ts";
import type { Unrecorded } from "./event.ts";

export const PROBE_EVERY_MS = 500;
export const PROBE_TIMEOUT_MS = 2_000;
export const PROBE_REQUEST: OperatorRequest = { allowStale: false, call: { $case: "getStatus", value: {} } };

/** Takes one call to each master. A call must end within the timeout, and resolves to undefined if it fails. */
export async function probeOutcome(startedAt: number, calls: readonly Promise<OperatorResponse | undefined>[]): Promise<Unrecorded> {
  const served = Promise.withResolvers<boolean>();
  const judged = calls.map(async (call) => {
    const { answer } = (await call) ?? {};
    if (answer?.$case === "status" && isServing(answer.value)) served.resolve(true);
  });
  void Promise.all(judged).then(() => served.resolve(false));
  return { actor: "operator/probe", kind: "observe", op: "serviceProbe", value: { startedAt, isServed: await served.promise } };
}
