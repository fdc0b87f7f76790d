/** 10.7: when the leader answers a lookup of a framework's address without a barrier. */
import test from "ava";
import { Call_Type } from "../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { Masters, SchedulerClient } from "./masters.ts";

function publish(client, webuiUrl) {
  const frameworkInfo = { id: { value: "f1" }, user: "root", name: "f1", roles: ["*"], failoverTimeout: 60, capabilities: [{ type: 6 }], webuiUrl };
  client.call({ type: Call_Type.UPDATE_FRAMEWORK, updateFramework: { frameworkInfo } });
}

async function published(t) {
  const masters = new Masters();
  t.teardown(() => masters[Symbol.asyncDispose]());
  await masters.start(["m1"]);
  const leader = masters.leader();
  const client = new SchedulerClient(leader, "f1");
  await masters.run(50);
  publish(client, "http://first:1");
  await masters.run(50);
  const find = (allowStale) =>
    leader.master.operators.call({ allowStale, call: { $case: "findFramework", value: { name: "f1" } } }, { principal: "" });
  return { masters, leader, client, find };
}

test("an idle leader answers without the store only if the caller allows a stale answer", async (t) => {
  const { masters, leader, find } = await published(t);
  leader.store.link = "hung";
  const { stale, revision, answer } = await find(true);
  t.deepEqual([stale, revision, answer.value.url], [true, masters.server.revision, "http://first:1"]);

  let isAnswered = false;
  const fenced = find(false).finally(() => (isAnswered = true));
  await masters.run(100);
  t.false(isAnswered);
  leader.store.link = "up";
  await masters.run(500);
  t.like(await fenced, { stale: false, answer: { value: { url: "http://first:1" } } });
});

test("an address that is not committed yet is not given out", async (t) => {
  const { masters, leader, client, find } = await published(t);
  leader.store.link = "hung";
  publish(client, "http://second:1");
  await masters.run(50);
  let isAnswered = false;
  const lookup = find(true).finally(() => (isAnswered = true));
  await masters.run(100);
  t.false(isAnswered);
  leader.store.link = "up";
  await masters.run(500);
  t.is((await lookup).answer.value.url, "http://second:1");
});
