/** The events that simulated masters write to the history. */
import test from "ava";
import { Chance } from "../../../../chaos/sim/world/chance.ts";
import { MasterNode } from "../../../../chaos/sim/actors/masters.ts";
import { Network } from "../../../../chaos/sim/world/network.ts";
import { SimStoreServer } from "../../../../chaos/sim/world/store.ts";
import { VirtualTime } from "../../../../chaos/sim/world/virtual-time.ts";
import type { Unrecorded } from "../../../../chaos/history/event.ts";

for (const mistaken of [false, true]) {
  test(`9.6 a leadership on ${mistaken ? "a wrong copy of the store is not" : "the right store is"} recorded in the history`, async (t) => {
    const time = new VirtualTime(new Chance(1, "ties").random);
    const network = new Network(time, new Chance(1, "network"), { latencyMs: 1, keepaliveMs: 30_000 });
    const events: Unrecorded[] = [];
    const write = (event: Unrecorded): void => void events.push(event);
    const server = new SimStoreServer(time, new Chance(1, "store"), 1, write);
    server.mistaken = mistaken;
    const master = new MasterNode({ seed: 1, time, network, server, write, options: {}, storeMs: 1, abandonedLands: 0 }, "m1");
    master.start();
    await time.runUntil(1_000);
    t.true(master.leading);
    t.is(events.filter(({ op }) => op === "leads").length, mistaken ? 0 : 1);
    master.kill();
  });
}
