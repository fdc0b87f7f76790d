/** What a framework is told of offers, and after what, on its way through the leader's loop. */
import test from "ava";
import { defaultMasterSettings } from "../../src/core/master/step/settings.ts";
import { TaskUpdate } from "../../src/wire/gen/mesarch/v1/agents.ts";
import { TaskState } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type, Event_Type } from "../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { Resources } from "../../src/core/model/resources/resources.ts";
import { confirmedAgent, Masters, SchedulerClient } from "./masters.ts";

test("3.16 the end of an offer is told before the next one of the same resources", async (t) => {
  await using masters = new Masters();
  await masters.start(["m1"], { machine: { ...defaultMasterSettings, offerTimeoutMs: 2_000 } });
  await confirmedAgent(masters);
  const framework = new SchedulerClient(masters.node("m1"), "f1");
  await masters.run(7_000);
  const told = eventsOf(framework).filter((name) => name === "OFFERS" || name === "RESCIND");
  t.deepEqual(told.slice(0, 5), ["OFFERS", "RESCIND", "OFFERS", "RESCIND", "OFFERS"]);
});

test("3.16 the end of a task is told before the offer of what it used", async (t) => {
  await using masters = new Masters();
  await masters.start(["m1"]);
  const agent = await confirmedAgent(masters);
  const framework = new SchedulerClient(masters.node("m1"), "f1");
  await masters.run(100);
  const offer = framework.items.flatMap(({ item }) => (item?.$case === "event" ? (item.value.offers?.offers ?? []) : []))[0]!;
  const whole = Resources.parse("cpus:2000;mem:100000");
  const task = { name: "t", taskId: { value: "t" }, agentId: offer.agentId, resources: whole.ok ? whole.value.toMesos() : [], command: { value: "true" } };
  framework.call({ type: Call_Type.ACCEPT, accept: { offerIds: [offer.id], operations: [{ type: 1, launch: { taskInfos: [task] } }] } } as never);
  await masters.run(100);
  const launch = agent.messages.flatMap(({ body }) => (body?.$case === "launch" ? [body.value] : []))[0]!;
  const status = { taskId: { value: "t" }, state: TaskState.TASK_FINISHED, uuid: new Uint8Array(16) };
  const update = TaskUpdate.fromPartial({ launchId: launch.launchId, seq: 1, latestState: TaskState.TASK_FINISHED, status });
  agent.say({ session: agent.session, body: { $case: "update", value: update } });
  await masters.run(100);
  t.deepEqual(eventsOf(framework).slice(-2), ["UPDATE", "OFFERS"]);
});

test("3.1, 3.16 offers wait for no transaction on a stream where nothing does", async (t) => {
  await using masters = new Masters();
  await masters.start(["m1"]);
  const [idle, busy] = [new SchedulerClient(masters.node("m1"), "f1"), new SchedulerClient(masters.node("m1"), "f2")];
  await masters.run(100);
  await confirmedAgent(masters);
  t.true(eventsOf(idle).includes("OFFERS") || eventsOf(busy).includes("OFFERS"));
  const [holder, other] = eventsOf(idle).includes("OFFERS") ? [idle, busy] : [busy, idle];
  masters.node("m1").store.link = "hung";
  const [offer] = holder.items.flatMap(({ item }) => (item?.$case === "event" ? (item.value.offers?.offers ?? []) : []));
  holder.call({ type: Call_Type.DECLINE, decline: { offerIds: [offer!.id!], filters: { refuseSeconds: 100 } } });
  await masters.calm();
  t.is(eventsOf(other).at(-1), "OFFERS");
});

function eventsOf({ items }: SchedulerClient): string[] {
  const names = new Map(Object.entries(Event_Type).map(([name, type]) => [type, name]));
  return items.flatMap(({ item }) => (item?.$case === "event" ? [names.get(item.value.type!)!] : []));
}
