import test from "ava";
import { type Mode, planRollout } from "../../../../../src/frameworks/services/machine/rules/rollout.ts";

test("a second update keeps a working instance on a silent host, and stops the first update's unready one", (t) => {
  const member = { index: 0, isLaunched: true, isReady: false, isStopping: false, isDisplaced: false, isOutOfContact: true };
  const working = { ...member, runVersion: "1", mayRecover: true };
  const starting = { ...member, runVersion: "2", mayRecover: false };
  const { stops } = planRollout({
    mode: "rolling",
    defersScaling: false,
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

/** Plans the example of rollout.ts. Each entry lists the versions in one index, with parentheses if the instance is not ready. */
function planOf(slots: readonly string[], mode: Mode = "rolling"): string[] {
  const common = { isLaunched: true, isStopping: false, isDisplaced: false, isOutOfContact: false, mayRecover: false };
  const members = slots.flatMap((slot, index) =>
    (slot.match(/\S+/g) ?? []).map((text) => ({ ...common, index, runVersion: text.replaceAll(/[()]/g, ""), isReady: !text.startsWith("(") })),
  );
  const { stops, launches } = planRollout({
    mode,
    defersScaling: false,
    indexes: [0, 1, 2, 3],
    members,
    target: "2",
    fallback: "1",
    strategy: { minimumHealthCapacity: 0.75, maximumOverCapacity: 0.25 },
    isStateful: false,
    mayFallBack: (index) => index < 3,
  });
  return [
    ...stops.map(([{ index, runVersion }]) => `stop ${runVersion} in ${index}`),
    ...launches.map(({ index, runVersion }) => `launch ${runVersion} in ${index}`),
  ];
}

test("an update stops the spare instances and launches into the free room", (t) => {
  t.deepEqual(planOf(["1", "1", "1", "1"]), ["stop 1 in 3", "launch 2 in 3"]);
  t.deepEqual(planOf(["1", "1", "1", "(2)"]), ["launch 2 in 2"]);
  t.deepEqual(planOf(["1", "1", "1 (2)", "2"]), ["stop 1 in 2"]);
  t.is(planOf(["", "1", "1", "(2)"])[0], "launch 1 in 0");
});

test("a paused rollout replaces nothing, and a blocked one does not start the target either", (t) => {
  t.deepEqual(planOf(["1", "1", "", ""], "paused"), ["launch 1 in 2", "launch 2 in 3"]);
  t.deepEqual(planOf(["1", "1", "", ""], "blocked"), ["launch 1 in 2"]);
});
