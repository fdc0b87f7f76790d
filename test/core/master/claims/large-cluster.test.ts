/** Searches that take several steps, or examine only a part of the cluster. */
import test from "ava";
import { scalar, task } from "../kit/framework-double.ts";
import { claim, needs, Rig } from "./rig.ts";

/** The first agent in the order of the search has only `onFirst` batch tasks, and `work` has an offer for the rest. All others are full. */
function largeCluster(onFirst: number, fields = {}) {
  const rig = new Rig();
  rig.s.checking = false;
  const ids = Array.from({ length: 300 }, () => rig.agent({}).id).sort();
  rig.s.advance(1_000);
  let serial = 0;
  const launch = (agentId: string, count: number): void => {
    const tasks = Array.from({ length: count }, () =>
      task(`t${++serial}`, agentId, { resources: [scalar("cpus", 1)], priority: "batch", ...fields }),
    );
    const offer = rig.work.offers.values().find((each) => each.agentId.value === agentId);
    rig.work.accept(tasks, [offer.id.value], 0);
  };
  for (const id of ids) launch(id, id === ids[0] ? onFirst : 4);
  rig.s.advance(1_000);
  return { rig, fillFirst: () => launch(ids[0], 4 - onFirst) };
}

test("20.4: a large cluster uses the unused resources that a search has found, instead of preempting", (t) => {
  const { rig } = largeCluster(3);
  rig.wait(2, needs(1));
  t.deepEqual([rig.victims, rig.claimedOffer?.claims.ids], [[], ["web"]]);
});

test("20.4: if the best agent fills up during a search, the next best is used without a pause", (t) => {
  const { rig, fillFirst } = largeCluster(2);
  claim(rig.prod, needs(4));
  fillFirst();
  t.deepEqual(rig.victims, []);
  rig.s.advance(50);
  t.is(rig.victims.length, 4);
});

test("20.4, 4.7: a step of a search examines fewer agents if their tasks are costly to decode or decrypt", (t) => {
  const { rig } = largeCluster(4, { data: new Uint8Array(7_000) });
  const { machine, tables } = rig.s;
  const step = machine.step.bind(machine);
  let mostBytes = 0;
  machine.step = (...args) => {
    const before = tables.tasks.decodedBytes;
    const result = step(...args);
    mostBytes = Math.max(mostBytes, tables.tasks.decodedBytes - before);
    return result;
  };
  rig.wait(1, needs(1));
  t.is(rig.victims.length, 1);
  t.true(mostBytes > 0 && mostBytes < 1024 * 1024, `${mostBytes} bytes`);
});
