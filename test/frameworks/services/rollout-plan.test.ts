import test from "ava";
import { planRollout } from "../../../src/frameworks/services/machine/rollout/rollout.ts";

test("a second update keeps a working instance on a silent host, and stops the first update's unready one", (t) => {
  const member = { index: 0, isLaunched: true, isReady: false, isStopping: false, isDisplaced: false, isOutOfContact: true };
  const working = { ...member, runVersion: "1", mayRecover: true };
  const starting = { ...member, runVersion: "2", mayRecover: false };
  const { stops } = planRollout({
    indexes: [0],
    members: [starting, working],
    target: "3",
    fallback: "2",
    strategy: { minimumHealthCapacity: 1, maximumOverCapacity: 1 },
    isStateful: false,
    mayFallBack: () => true,
  });
  t.deepEqual(stops, [[starting, "updated"]]);
});
