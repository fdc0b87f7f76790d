import test from "ava";
import { OperatorCalls } from "../../../src/api/master/operator-calls.ts";
import { pools } from "../../../src/core/model/bounds/pools.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { OperatorRequest } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

const EPOCH = { generation: 1, revision: 1 };

function leader() {
  const clock = new ManualClock();
  const list = { digest: 1 };
  const response = () => ({ answer: { $case: "hostAccess", value: { ...list } } });
  let token = 0;
  const facts = { answerStale: async () => response(), complete: (each) => each };
  const calls = new OperatorCalls({ take: () => ++token }, clock, facts, new TelemetryRecorder());
  calls.begin({ submit: ({ token }) => (calls.say({ kind: "operatorReply", token, response: response() }, EPOCH, 1), true) });
  const outcomes = [];
  const ask = (caller = {}) => {
    const request = OperatorRequest.fromPartial({ call: { $case: "getHostAccess", value: { knownDigest: 1, waitsForChange: true } } });
    calls.call(request, { principal: "services", kind: "framework", ...caller }).then(
      ({ answer }) => outcomes.push(answer.value.digest),
      ({ code }) => outcomes.push(code),
    );
  };
  const pass = async (ms) => {
    for (let passed = 0; passed <= ms; passed += 100) {
      await new Promise(setImmediate);
      if (passed < ms) clock.advance(100);
    }
    return outcomes;
  };
  return { calls, list, ask, pass };
}

test("18.12 a host that is removed from the list is reported within 200 ms to a query that waits", async (t) => {
  const { list, ask, pass } = leader();
  ask();
  t.deepEqual(await pass(1_000), []);
  list.digest = 2;
  t.deepEqual(await pass(200), [2]);
});

test("18.12 a query is answered after 3 s although nothing has changed, also while etcd is stalled", async (t) => {
  const { calls, ask, pass } = leader();
  calls.begin({ submit: () => true });
  ask();
  t.deepEqual(await pass(2_500), []);
  t.deepEqual(await pass(500), [1]);
});

test("18.12 the end of a leadership ends its holds, and a standby holds nothing", async (t) => {
  const { calls, ask, pass } = leader();
  ask();
  await pass(100);
  calls.end();
  ask();
  t.deepEqual(await pass(0), ["no_leader", "no_leader"]);
});

test("18.12 a caller that is revoked during the hold gets no answer", async (t) => {
  const { list, ask, pass } = leader();
  let error;
  ask({ recheck: () => error });
  await pass(100);
  error = { code: "unauthenticated", message: "revoked" };
  list.digest = 2;
  t.deepEqual(await pass(200), ["unauthenticated"]);
});

test("13.17 queries beyond a caller's share are answered immediately", async (t) => {
  const { ask, pass } = leader();
  for (let i = 0; i < pools.heldQueries; i += 1) ask();
  const { length: answered } = await pass(0);
  t.true(answered > 0 && answered < pools.heldQueries);
  ask({ principal: "ingress" });
  t.is((await pass(0)).length, answered);
});
