/** What ends work does not wait for what begins it, on its way through the leader's loop (3.17). */
import test from "ava";
import { limits } from "../../../src/core/model/bounds/limits.ts";
import { Resources } from "../../../src/core/model/resources/resources.ts";
import { TaskUpdate } from "../../../src/wire/gen/mesarch/v1/agents.ts";
import { TaskState, type Offer } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { confirmedAgent, Masters, SchedulerClient } from "../masters.ts";

const MANY = 1_500;

test("3.17 the end of a task stands behind a few batches of launches, however many were asked for before it", async (t) => {
  await using masters = new Masters();
  await masters.start(["m1"]);
  const agent = await confirmedAgent(masters);
  const framework = new SchedulerClient(masters.node("m1"), "f1");
  const launched = () => agent.messages.flatMap(({ body }) => (body?.$case === "launch" ? [body.value] : []));
  await masters.run(100);
  framework.call(acceptOf(lastOffer(framework), 0, 1) as never);
  await masters.run(1_500);

  masters.node("m1").store.link = "hung";
  framework.call(acceptOf(lastOffer(framework), 1, MANY) as never);
  await masters.calm();
  const status = { taskId: { value: "t0" }, state: TaskState.TASK_FINISHED, uuid: new Uint8Array(16) };
  const value = TaskUpdate.fromPartial({ launchId: launched()[0]!.launchId, seq: 1, latestState: TaskState.TASK_FINISHED, status });
  agent.say({ session: agent.session, body: { $case: "update", value } });
  await masters.calm();
  masters.node("m1").store.link = "up";
  let before = 0;
  for (let turns = 0; turns < 100 && !isTold(framework); turns += 1) {
    before = launched().length;
    await masters.calm();
  }
  t.true(isTold(framework));
  t.true(before <= 6 * limits.batchRows, `${before} launches were delivered before it`);
  await masters.run(500);
  t.is(launched().length, MANY + 1);
});

test("3.6, 3.17 a leader that went mute answers the calls that waited behind launches, too", async (t) => {
  await using masters = new Masters();
  await masters.start(["m1"]);
  await confirmedAgent(masters);
  const [launching, other] = ["f1", "f2"].map((id) => new SchedulerClient(masters.node("m1"), id));
  await masters.run(1_500);
  masters.node("m1").store.link = "hung";
  const offer = [launching!, other!].map(lastOffer).find((one) => one !== undefined)!;
  const [owner, waiting] = offer === lastOffer(launching!) ? [launching!, other!] : [other!, launching!];
  owner.call(acceptOf(offer, 0, MANY) as never);
  await masters.calm();
  const call = waiting.call({ type: Call_Type.RECONCILE, reconcile: { tasks: [] } });
  await masters.calm();
  t.is(waiting.reply(call), undefined);
  await masters.run(700);
  t.is(waiting.reply(call), 503);
});

function isTold({ items }: SchedulerClient): boolean {
  return items.some(({ item }) => item?.$case === "event" && item.value.update?.status?.state === TaskState.TASK_FINISHED);
}

function lastOffer({ items }: SchedulerClient): Offer {
  return items.flatMap(({ item }) => (item?.$case === "event" ? (item.value.offers?.offers ?? []) : [])).at(-1)!;
}

function acceptOf({ id, agentId }: Offer, from: number, count: number) {
  const resources = Resources.parse("cpus:1;mem:32");
  const taskInfos = Array.from({ length: count }, (_, n) => ({
    name: "t",
    taskId: { value: `t${from + n}` },
    agentId,
    resources: resources.ok ? resources.value.toMesos() : [],
    command: { value: "true", uris: [], arguments: [] },
    limits: {},
  }));
  return { type: Call_Type.ACCEPT, accept: { offerIds: [id], operations: [{ type: 1, launch: { taskInfos } }], filters: { refuseSeconds: 0 } } };
}
