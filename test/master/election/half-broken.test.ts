/** Masters that answer, but have a failed disk, or a link that works in one direction. */
import test from "ava";
import { Masters, SchedulerClient } from "../masters.ts";

const NAMES = ["m1", "m2", "m3"];

/** `failures` maps the name of a master to the failure of its disk. */
async function trio(failures = new Map<string, string>()): Promise<Masters> {
  const masters = new Masters();
  for (const name of NAMES) {
    const failedDisks = () => (failures.has(name) ? [{ directory: "/var/log", failure: failures.get(name) }] : []);
    await masters.start([name], { failedDisks });
  }
  return masters;
}

function problemsOf(masters: Masters): string[] {
  const problems = masters
    .leader()
    .telemetry.readGauges()
    .filter(({ name }) => name === "mesarch.problems");
  return problems.map(({ attributes }) => `${attributes.kind} ${attributes.subject}`).filter((each) => each !== "cluster agents");
}

/** Asserts that the leader stays for 20 s, and then stores a new framework. */
async function assertStable(t, masters: Masters): Promise<void> {
  const leaderships = () => NAMES.flatMap((name) => masters.node(name).telemetry.lines.filter(({ message }) => message === "leading")).length;
  const before = leaderships();
  await masters.run(20_000);
  t.is(leaderships(), before);
  const scheduler = new SchedulerClient(masters.leader(), `framework-${masters.clock.now()}`);
  await masters.run(200);
  t.true(scheduler.subscribed);
}

test("2.22 leadership passes to the master whose disks work, and the list names the others until they recover", async (t) => {
  const failures = new Map();
  await using masters = await trio(failures);
  failures.set("m1", "hangs").set("m2", "is read-only");
  await masters.run(4_000);
  t.deepEqual(masters.leaders(), ["m3"]);
  t.deepEqual(problemsOf(masters).sort(), ["disk m1:/var/log", "disk m2:/var/log"]);
  await assertStable(t, masters);
  failures.clear();
  await masters.run(1_000);
  t.deepEqual([masters.leaders(), problemsOf(masters)], [["m3"], []]);
});

test("2.22 the leader stays if the disks of all masters have failed, and such a master takes over if no other can", async (t) => {
  await using masters = await trio(new Map(NAMES.map((name) => [name, "hangs"])));
  await assertStable(t, masters);
  t.deepEqual([masters.leaders(), problemsOf(masters).length], [["m1"], 3]);
  masters.kill("m1");
  await masters.run(1_000);
  t.true(masters.node("m2").master.leading);
});

for (const [title, cuts, expected] of [
  ["the leader to one standby", ["m1>m2"], []],
  ["one standby to the leader", ["m2>m1"], ["master m2"]],
  ["one standby to the other", ["m3>m2"], []],
  ["the leader to both standbys", ["m1>m2", "m1>m3"], ["master m1"]],
  ["both standbys to the leader", ["m2>m1", "m3>m1"], ["master m2", "master m3"]],
]) {
  test(`2.10 while messages from ${title} are lost, one master keeps leading, and lists those that it misses`, async (t) => {
    await using masters = await trio();
    const pairs = cuts.map((cut) => cut.split(">"));
    for (const [from, to] of pairs) masters.cutOneWay(from, to);
    await masters.run(15_000);
    t.deepEqual(problemsOf(masters).sort(), expected);
    await assertStable(t, masters);
    for (const [from, to] of pairs) masters.heal(from, to);
    await masters.run(5_000);
    t.deepEqual(problemsOf(masters), []);
  });
}

for (const name of ["m1", "m2"]) {
  test(`2.7 ${name}, whose requests reach etcd and get no response, does not lead, and is listed until they do`, async (t) => {
    await using masters = await trio();
    masters.node(name).store.link = "deaf";
    await masters.run(10_000);
    // This store has no timer for leases.
    masters.node(name).store.expireLease();
    await masters.run(15_000);
    t.not(masters.leader().name, name);
    t.deepEqual(problemsOf(masters), [`master ${name}`]);
    await assertStable(t, masters);
    masters.node(name).store.link = "up";
    await masters.run(5_000);
    t.deepEqual(problemsOf(masters), []);
  });
}
