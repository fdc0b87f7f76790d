/** Kills on an agent that cannot write to its work directory (8.23). */
import test from "ava";
import { isKilled } from "../../../src/core/agent/failed-disk.ts";
import { isUnfenced } from "../../../src/core/agent/output.ts";
import { AgentWorld, exited, launchId, RUNNING } from "./agent-world.ts";

function withTasks() {
  const world = AgentWorld.started();
  const leader = world.confirmed(5);
  for (const n of [1, 2]) {
    leader.launch(n);
    world.run(n, RUNNING);
    leader.acknowledge(world.update());
  }
  world.take();
  const setDiskFailed = (on: boolean): void => world.step({ kind: "fault", on, isDiskFailed: on });
  /** The kills that wait for no write. */
  const directKills = () => world.outputs.filter((output) => isUnfenced(output) && "graceMs" in output).map(({ runId, graceMs }) => [runId, graceMs]);
  return { world, leader, setDiskFailed, directKills };
}

test("8.23 with a failed disk, an agent obeys the kills of the newest leader that has reached it, and nothing else before it is confirmed", (t) => {
  const { world, leader, setDiskFailed, directKills } = withTasks();
  setDiskFailed(true);
  const successor = world.link();
  successor.lead(6);
  leader.kill(2);
  successor.launch(3);
  successor.kill(1);
  successor.kill(1, 100);
  t.deepEqual(directKills(), [
    [launchId(1), 3_000],
    [launchId(1), 100],
  ]);
  t.is(world.machine.state.tasks.size, 2);
});

test("8.23 a leader below the stored epoch cannot kill", (t) => {
  const { world, setDiskFailed, directKills } = withTasks();
  world.restart({ 1: RUNNING, 2: RUNNING });
  setDiskFailed(true);
  const deposed = world.link();
  deposed.lead(4);
  deposed.kill(1);
  t.deepEqual([directKills(), world.said("epochRefused").length], [[], 1]);
});

test("8.23 a kill that waits for the disk is carried out when the failure is noticed, and its status follows the disk's return", (t) => {
  const { world, leader, setDiskFailed, directKills } = withTasks();
  leader.kill(1);
  t.deepEqual(directKills(), []);
  setDiskFailed(true);
  t.deepEqual(directKills(), [[launchId(1), 3_000]]);
  world.step({ kind: "killedWithoutDisk", runId: launchId(1) });
  t.deepEqual([...world.machine.state.tasks.values()].map(isKilled), [true, false]);
  setDiskFailed(false);
  world.take();
  world.run(1, exited(143, true));
  t.regex(world.take().join(), /update 1\.\d TASK_KILLED/);
});

test("8.23 a kill for the agent's own reason waits for the disk, but does not hold up the leader's kill of that task", (t) => {
  const { world, leader, setDiskFailed, directKills } = withTasks();
  for (const n of [1, 2]) world.step({ kind: "portsTaken", runId: launchId(n), ports: [8_000 + n] });
  leader.kill(1);
  setDiskFailed(true);
  t.deepEqual(directKills(), [[launchId(1), 3_000]]);
  world.take();
  leader.kill(2);
  t.deepEqual(directKills(), [[launchId(2), 3_000]]);
});
