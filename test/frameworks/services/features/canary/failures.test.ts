/** The verdict on a canary stays the same through each failure, in each phase of its release. */
import test from "ava";
import { World } from "./world.ts";

const PHASES = {
  "it starts": (world, cmd) => world.liveTasks().some(({ info }) => info.command.value === cmd),
  "it awaits its first counts": (world) => world.service().canary?.state === "observing",
  "it has counts": (world) => world.service().canary?.requests.canary.requests > 0,
  "it has just been decided": (world) => world.service().canary === undefined,
};
const FAILURES = {
  "a failover of the masters": (world) => world.failOver(),
  "a takeover": (world) => world.takeOver(),
  "the loss of its host": (world, cmd) => {
    const { taskId, agentId } = world.instances().find((each) => each.state !== undefined && world.commandOf(each.taskId) === cmd);
    world.cutOff(agentId);
    world.passUntil(() => world.serving.length === 3 && !world.instances().some((each) => each.taskId === taskId && each.isReady));
    world.declareUnreachable(agentId);
  },
};

for (const [failure, inject] of Object.entries(FAILURES)) {
  test(`30.2: a good canary is promoted and a bad one rolled back, despite ${failure} in any phase`, (t) => {
    for (const [cmd, expected] of [
      ["good", "good"],
      ["bad", "old"],
    ]) {
      for (const [phase, isReached] of Object.entries(PHASES)) {
        // Its first counts are then too few for a verdict.
        const world = Object.assign(new World({ canary: { seconds: 30 } }), { requests: 40 });
        world.release(cmd);
        world.passUntil(() => isReached(world, cmd));
        inject(world, cmd);
        world.passUntil(() => world.service().status === "running");
        t.deepEqual(world.serving, [expected, expected, expected], `${cmd}, when ${phase}`);
        t.true((world.most.bad ?? 0) <= 1, phase);
      }
    }
  });
}
