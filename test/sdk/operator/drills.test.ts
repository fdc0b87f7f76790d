import { status } from "@grpc/grpc-js";
import test from "ava";
import { OperatorClient } from "../../../src/sdk/index.ts";
import { FakeMaster } from "../../support/fakes/fake-master.ts";

test("a crash is ordered once, and done when the next leader speaks, though nobody answers", async (t) => {
  await using old = await FakeMaster.start("m1");
  await using next = await FakeMaster.start("m2");
  old.lead(5);
  next.follow(old);
  old.onOperator = () => {
    old.kill();
    next.lead(9);
    return undefined;
  };
  using operator = new OperatorClient({ masters: [old.address, next.address] });
  const { from, to } = await operator.crashLeader();
  t.deepEqual([from.name, to.name], ["m1", "m2"]);
  t.deepEqual(old.operatorRequests.map(({ call }) => call?.$case), ["crashLeader"]);
});

test("a step-down waits for a connection to the leader that a standby has named", async (t) => {
  await using old = await FakeMaster.start("m1");
  await using next = await FakeMaster.start("m2");
  old.lead(5);
  next.follow(old);
  old.onOperator = ({ call }) => {
    if (call?.$case === "stepDown") next.lead(9);
    return { $case: "done", value: { message: "" } };
  };
  next.onOperator = () => ({ $case: "masters", value: { masters: [] } });
  old.kill();
  using operator = new OperatorClient({ masters: next.address });
  await operator.nextLeader();

  const succession = operator.stepDown();
  // This query goes to the standby only after the connection to the leader has failed.
  await operator.masters({ allowStale: true });
  await old.restart();

  const { from, to } = await succession;
  t.deepEqual([from.name, to.name], ["m1", "m2"]);
  t.deepEqual(old.operatorRequests.map(({ call }) => call?.$case), ["stepDown"]);
});

for (const code of ["RESOURCE_EXHAUSTED", "UNAVAILABLE", "PERMISSION_DENIED"] as const) {
  test(`a step-down reaches a leader whose watch stream fails with ${code}`, async (t) => {
    await using old = await FakeMaster.start("m1");
    await using next = await FakeMaster.start("m2");
    old.lead(5);
    next.follow(old);
    old.onWatch = () => status[code];
    old.onOperator = () => {
      next.lead(9);
      return { $case: "done", value: { message: "" } };
    };
    using operator = new OperatorClient({ masters: next.address });

    const { from, to } = await operator.stepDown();

    t.deepEqual([from.name, to.name], ["m1", "m2"]);
    t.deepEqual(old.operatorRequests.map(({ call }) => call?.$case), ["stepDown"]);
  });
}

test("a step-down reports the error of a leader that refuses every call and closes the connection", async (t) => {
  await using master = await FakeMaster.start("m1");
  await using standby = await FakeMaster.start("m2");
  master.lead(5);
  standby.follow(master);
  master.onWatch = () => {
    master.drain();
    return status.RESOURCE_EXHAUSTED;
  };
  master.onOperator = () => ({ refuse: status.RESOURCE_EXHAUSTED, details: "too many connections" });
  using operator = new OperatorClient({ masters: standby.address });

  await t.throwsAsync(operator.stepDown(), { code: "exhausted", message: /too many connections/ });
});

test("a step-down that has waited for a connection does not end a later leadership", async (t) => {
  await using master = await FakeMaster.start("m1");
  await using standby = await FakeMaster.start("m2");
  master.lead(5);
  standby.follow(master);
  for (const fake of [master, standby]) fake.onOperator = () => ({ $case: "masters", value: { masters: [] } });
  master.kill();
  using operator = new OperatorClient({ masters: standby.address });
  await operator.nextLeader();

  const succession = operator.stepDown();
  await operator.masters({ allowStale: true });
  master.lead(9);
  await master.restart();

  const { from, to } = await succession;
  await operator.masters();
  t.deepEqual([from.epoch.revision, to.epoch.revision], [5, 9]);
  t.deepEqual(master.operatorRequests.map(({ call }) => call?.$case), ["listMasters"]);
});

test("a master that does not allow it refuses at once, and nobody waits for a successor", async (t) => {
  await using master = await FakeMaster.start("m1");
  master.lead(5);
  master.onOperator = () => ({ refuse: status.PERMISSION_DENIED, details: "it was started without --allow-drills" });
  using operator = new OperatorClient({ masters: master.address });
  for (const order of ["crashLeader", "hangLeader"] as const) {
    await t.throwsAsync(operator[order](), { code: "refused", message: /--allow-drills/ });
  }
});

test("an agent that cannot be reached has not been ended", async (t) => {
  await using nobody = await FakeMaster.start("m1");
  const { address } = nobody;
  nobody.kill();
  using operator = new OperatorClient({ masters: address });
  await t.throwsAsync(operator.crashAgent(address), { code: "unavailable" });
  await t.throwsAsync(operator.crashAgent("host.invalid:6051"), { code: "unavailable" });
});
