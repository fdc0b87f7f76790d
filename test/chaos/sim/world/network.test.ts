/** The simulated network: a connection keeps the order of what is sent on it, whatever happens to its path. */
import test from "ava";
import { Chance } from "../../../../chaos/sim/world/chance.ts";
import { Network } from "../../../../chaos/sim/world/network.ts";
import { SimProcess, VirtualTime } from "../../../../chaos/sim/world/virtual-time.ts";

test("what a cut path held up is not overtaken by what was on its way when the path healed", async (t) => {
  const time = new VirtualTime(new Chance(1, "ties").random);
  const network = new Network(time, new Chance(1, "network"), { latencyMs: 10, keepaliveMs: 30_000 });
  const [near, far] = [new SimProcess(time, "near", "a"), new SimProcess(time, "far", "b")];
  const heard: number[] = [];
  network.listen("b:1", far, (wire) => (wire.onMessage = ([number]) => heard.push(number!)));
  const connected = network.connect(near, "b:1");
  await time.runUntil(1_000);
  const wire = (await connected)!;
  network.cut("a", "b");
  for (let number = 0; number < 100; number += 1) time.after(number, () => wire.send(Uint8Array.of(number)));
  time.after(50, () => network.heal("a", "b"));
  await time.runUntil(2_000);
  t.deepEqual(heard, Array.from({ length: 100 }, (_, number) => number));
});

test("a secluded host is heard by nobody, also when a fault that darkened it ends", (t) => {
  const time = new VirtualTime(new Chance(1, "ties").random);
  const network = new Network(time, new Chance(1, "network"), { latencyMs: 10, keepaliveMs: 30_000 });
  network.seclude("a");
  network.darken("a");
  network.light("a");
  t.false(network.passes("a", "b"));
  network.readmit("a");
  t.true(network.passes("a", "b"));
});

test("what was under way when a connection broke, or held up by a cut path, is lost, and said to be", async (t) => {
  const time = new VirtualTime(new Chance(1, "ties").random);
  const network = new Network(time, new Chance(1, "network"), { latencyMs: 10, keepaliveMs: 30_000 });
  const [near, far] = [new SimProcess(time, "near", "a"), new SimProcess(time, "far", "b")];
  const said: string[] = [];
  network.listen("b:1", far, (wire) => {
    wire.onMessage = ([number]) => said.push(`heard ${number}`);
    wire.onLost = ([number]) => said.push(`lost ${number}`);
    wire.onClose = (reason) => said.push(reason);
  });
  const connected = network.connect(near, "b:1");
  await time.runUntil(1_000);
  const wire = (await connected)!;
  wire.send(Uint8Array.of(1));
  await time.runUntil(1_100);
  network.cut("a", "b");
  wire.send(Uint8Array.of(2));
  await time.runUntil(1_200);
  wire.send(Uint8Array.of(3));
  network.reset("a", "b");
  network.heal("a", "b");
  await time.runUntil(1_300);
  t.deepEqual(said, ["heard 1", "connection reset", "lost 2", "lost 3"]);
});
