/** When an agent asks the masters to open its session early (5.3). */
import test from "ava";
import { KNOCK_DELAY_MS } from "../../../src/core/agent/knock.ts";
import { isUnfenced } from "../../../src/core/agent/output.ts";
import { AgentWorld, exited, RUNNING } from "./agent-world.ts";

/** The agent runs one task, and has nothing to send. Link 1 is the leader's, and link 2 a standby's. */
function atRest() {
  const world = AgentWorld.started();
  const leader = world.confirmed();
  const standby = world.link();
  leader.launch(1);
  world.run(1, RUNNING);
  leader.acknowledge(world.update());
  world.pass(KNOCK_DELAY_MS);
  const knocks = () => world.knocks.splice(0).map(({ link, message }) => `${message.body.value.hasNews ? "knock" : "withdraw"} ${link}`);
  return { world, leader, standby, knocks };
}

test("5.3 an agent without news does not knock, with or without a leader", (t) => {
  const { world, leader, knocks } = atRest();
  world.pass(30_000);
  leader.close();
  world.pass(30_000);
  t.deepEqual(knocks(), []);
});

for (const [news, input] of [
  ["a task's crash", undefined],
  ["a fault", { kind: "fault", on: true }],
  ["a preemption notice", { kind: "preemption", remainingMs: 60_000 }],
] as const) {
  test(`5.3 without a leader, ${news} causes a knock that does not wait for the disk`, (t) => {
    const { world, leader, knocks } = atRest();
    leader.close();
    if (input === undefined) world.run(1, exited(1));
    else world.step(input);
    t.true(world.knocks.every(isUnfenced));
    t.deepEqual(knocks(), ["knock 2"]);
  });
}

test("5.3 an agent knocks when its leader crashes with an unacknowledged update, and on each later link", (t) => {
  const { world, leader, knocks } = atRest();
  world.run(1, exited(1));
  leader.close();
  world.link();
  t.deepEqual(knocks(), ["knock 2", "knock 3"]);
  world.restart({ 1: exited(1) });
  world.link();
  t.deepEqual(knocks(), ["knock 4"]);
});

test("5.3 under a leader that hangs, an agent knocks once after a second, and withdraws that when its news is acknowledged", (t) => {
  const { world, standby, knocks } = atRest();
  world.run(1, exited(1));
  world.pass(KNOCK_DELAY_MS - 1);
  t.deepEqual(knocks(), []);
  world.pass(1);
  t.deepEqual(knocks(), ["knock 1", "knock 2"]);
  world.pass(60_000);
  standby.lead(6);
  standby.confirm();
  standby.acknowledge(world.update());
  world.pass(KNOCK_DELAY_MS);
  t.deepEqual(knocks(), ["withdraw 1", "withdraw 2"]);
});
