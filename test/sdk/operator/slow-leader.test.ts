import { once } from "node:events";
import { status } from "@grpc/grpc-js";
import test from "ava";
import { OperatorConnection } from "../../../src/sdk/operator/connection.ts";
import { FakeMaster } from "../../support/fakes/fake-master.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";

test("attempts get longer while the leader is too slow, and a new leader ends a long attempt", async (t) => {
  await using slow = await FakeMaster.start("m1");
  await using next = await FakeMaster.start("m2");
  slow.lead(5);
  using connection = new OperatorConnection({ masters: [slow.address, next.address], timeoutMs: WAIT_TIMEOUT_MS });
  const limits: number[] = [];
  await connection.retry("a call", {}, async (address, signal, timeoutMs) => {
    limits.push(timeoutMs);
    if (address === next.address) return;
    if (limits.length < 3) throw new Error("too slow", { cause: { code: status.DEADLINE_EXCEEDED } });
    next.lead(9);
    await once(signal, "abort");
    signal.throwIfAborted();
  });
  t.deepEqual(limits, [5_000, 10_000, 20_000, 5_000]);
});
