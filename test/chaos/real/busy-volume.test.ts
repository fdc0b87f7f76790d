import test from "ava";
import { BusyVolume } from "../../../chaos/real/actors/busy-volume.ts";
import { scalarResource } from "../../../src/sdk/tasks/tasks.ts";

const offerOf = (agent, ...resources) => ({ agentId: { value: agent }, resources });
const EMPTY = offerOf("a1", scalarResource("disk", 100));

test("the shared volume gets one DESTROY, on its task's agent, after the task has had time to write", (t) => {
  const busy = new BusyVolume("db/one", "f1");
  const { operations, volume } = busy.launchStep(EMPTY);
  t.is(operations.length, 2);
  t.truthy(volume.shared);
  busy.launched("j1", EMPTY);
  const offer = offerOf("a1", volume);
  t.is(busy.launchStep(offer), undefined);
  t.is(busy.destroyOperation(offer, 5_000), undefined);
  busy.running("j1", 5_000);
  t.is(busy.destroyOperation(offer, 5_500), undefined);
  t.is(busy.destroyOperation(offerOf("a2", volume), 6_000), undefined);
  t.like(busy.destroyOperation(offer, 6_000), { destroy: { volumes: [{ disk: { persistence: { id: "busy" } } }] } });
  t.is(busy.destroyOperation(offer, 7_000), undefined);
});

test("tasks are launched on the shared volume until three of them have seen a DESTROY", (t) => {
  const busy = new BusyVolume("db/one", "f1");
  const offer = offerOf("a1", busy.launchStep(EMPTY).volume);
  for (const task of ["drained", "j1", "j2", "j3"]) {
    t.deepEqual(busy.launchStep(offer).operations, []);
    busy.launched(task, offer);
    busy.running(task, 0);
    if (task !== "drained") t.truthy(busy.destroyOperation(offer, 1_000));
    busy.ended(task);
  }
  t.is(busy.launchStep(offer), undefined);
});
