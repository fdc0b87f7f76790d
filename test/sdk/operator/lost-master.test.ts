import { once } from "node:events";
import { status } from "@grpc/grpc-js";
import test from "ava";
import { OperatorConnection } from "../../../src/sdk/operator/connection.ts";
import { FakeMaster } from "../../support/fakes/fake-master.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";

async function twoMasters(t) {
  const [first, second] = [await FakeMaster.start("m1"), await FakeMaster.start("m2")];
  const connection = new OperatorConnection({ masters: [first.address, second.address], timeoutMs: WAIT_TIMEOUT_MS });
  t.teardown(() => {
    connection[Symbol.dispose]();
    first.kill();
    second.kill();
  });
  /** Returns the address that answered. */
  const readStale = (unavailable?: FakeMaster) =>
    connection.retry("a read", { allowStale: true }, async (address) => {
      if (address === unavailable?.address) throw new Error("unavailable", { cause: { code: status.UNAVAILABLE } });
      return address;
    });
  return { first, second, connection, readStale };
}

test("a new leader ends the first attempt of a call to a leader that never responds", async (t) => {
  const { first, second, connection } = await twoMasters(t);
  first.lead(5);
  const answeredBy = await connection.retry("a call", {}, async (address, signal) => {
    if (address === second.address) return address;
    second.lead(9);
    await once(signal, "abort");
    signal.throwIfAborted();
  });
  t.is(answeredBy, second.address);
});

test("stale reads go to the leader, also after one was made without a leader", async (t) => {
  const { second, connection, readStale } = await twoMasters(t);
  await readStale();
  second.lead(5);
  await connection.nextLeader();
  t.deepEqual([await readStale(), await readStale()], [second.address, second.address]);
});

test("stale reads go to a standby while the leader is unavailable, and return to the leader afterwards", async (t) => {
  const { first, second, connection, readStale } = await twoMasters(t);
  first.lead(5);
  await connection.nextLeader();
  t.is(await readStale(first), second.address);
  t.deepEqual([await readStale(), await readStale()], [first.address, first.address]);
});
