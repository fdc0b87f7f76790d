/** The framework that makes the benchmarks' load must not run dry by itself. */
import test from "ava";
import { LoadFramework } from "../../../scripts/bench/kit/load-framework.ts";
import { commandTask } from "../../../src/sdk/index.ts";
import { Event, Event_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { FakeMaster } from "../../support/fakes/fake-master.ts";

test("a task that ends without ever running makes room for the next", async (t) => {
  await using master = await FakeMaster.start("m1");
  master.lead(5);
  await using load = await LoadFramework.start([master.address], "load");
  load.follow({ command: "true", perOffer: 2, oncePerAgent: false, maxLive: 2 });
  const { session } = await master.calls.next();
  const offer = (id: string, cpus: number): void => {
    const { resources } = commandTask({ command: "true", cpus, mem: 100 });
    session.event(Event.fromPartial({ type: Event_Type.OFFERS, offers: { offers: [{ id: { value: id }, agentId: { value: "a" }, resources }] } }));
  };
  offer("o1", 1);
  offer("o2", 0.01);
  const launched = async (): Promise<string[]> => {
    for (;;) {
      const { kind, call } = await master.calls.next();
      if (kind === "ACCEPT") return call.accept!.operations.flatMap(({ launch }) => launch?.taskInfos ?? []).map(({ taskId }) => taskId!.value!);
    }
  };
  for (const id of await launched()) {
    session.event(Event.fromPartial({ type: Event_Type.UPDATE, update: { status: { taskId: { value: id }, agentId: { value: "a" }, state: TaskState.TASK_DROPPED } } }));
  }
  t.deepEqual(await launched(), ["load-3"], "the second offer holds only one task");
  t.is(load.ended, 2);
});
