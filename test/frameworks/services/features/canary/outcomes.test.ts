/** Canaries whose faults are not in their errors, or that the counts cannot judge. */
import test from "ava";
import * as commands from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { World } from "./world.ts";

const GRPC = { routes: [{ host: "web.test", protocol: "grpc" }] };
const withOutcomes = (world, ofNew) =>
  Object.assign(world, { outcomesOf: ({ cmd, requests }) => ({ attempts: requests, responses: requests, ...(cmd === "new" && ofNew) }) });

test("30.2: a canary that hangs or answers with 404 is neither promoted nor rolled back, until a user promotes it", (t) => {
  for (const [outcomes, reason] of [
    [{ attempts: 200 }, /without a response/],
    [{ clientErrors: 100 }, /4xx/],
  ]) {
    const world = withOutcomes(new World(), outcomes);
    world.release("new");
    world.pass(330_000);
    t.like(world.service().canary, { state: "undecided", isOverdue: true });
    t.regex(world.service().canary.message, reason);
    world.promote();
    world.passUntil(() => String(world.serving) === "new,new,new");
  }
});

test("30.2: a canary that its counts cannot judge waits for a user", (t) => {
  const alone = { instances: 1, upgradeStrategy: { minimumHealthCapacity: 0, maximumOverCapacity: 0 } };
  for (const [fields, outcomes, reason] of [
    [GRPC, {}, /gRPC errors in trailers/],
    [{}, { redirects: 100 }, /redirects, unlike those of the earlier version/],
    [alone, { attempts: 200 }, /lack a response .* none to compare with/],
    [alone, { clientErrors: 100 }, /4xx status, and the earlier version has none to compare with/],
  ] as const) {
    const world = withOutcomes(new World({ ...fields, canary: { seconds: 10 } }), outcomes);
    world.release("new");
    world.pass(40_000);
    t.is(world.service().canary.state, "undecided");
    t.regex(world.service().canary.message, reason);
    world.promote();
    world.passUntil(() => world.service().status === "running");
    t.deepEqual([...new Set(world.serving)], ["new"]);
  }
});

test("30.1: a first release has no canary, so it is not held", (t) => {
  t.like(new World(GRPC).service(), { status: "running", canary: undefined, counts: { ready: 3 } });
});

test("30.2: an earlier ingress's informational responses do not dilute the errors", (t) => {
  const world = new World();
  world.release("bad");
  world.hints = 100;
  world.passUntil(() => world.service().rollout?.state === "rolled_back");
  t.regex(world.service().rollout.failure.message, /failed 100 of 100 requests/);
});

test("30.3: a dependent that awaits only the start of a service still waits for the verdict on its canary", (t) => {
  for (const [cmd, expected] of [
    ["good", "new front"],
    ["bad", "old front"],
  ]) {
    const world = new World({ canary: { seconds: 20 } });
    const dependent = { id: "front", dependencies: ["/web"], awaitOnlyStartOf: ["/web"] };
    const fronts = () =>
      world
        .liveTasks()
        .map(({ info }) => info.command.value)
        .filter((each) => each.endsWith("front"));
    world.apply({ ...dependent, cmd: "old front" });
    world.pass(20_000);
    world.release(cmd);
    world.apply({ ...dependent, cmd: "new front" });
    world.passUntil(() => world.service().canary === undefined || !t.deepEqual(fronts(), ["old front"]));
    world.pass(30_000);
    t.deepEqual(fronts(), [expected]);
  }
});

test("after the rejection of the first update, a rollback deploys that version only if it is named", (t) => {
  for (const fields of [{}, { canary: undefined, autoRollback: true, progressDeadlineSeconds: 20, cpus: 1_000 }]) {
    const world = new World();
    const rollBack = (version?) => world.command((state) => commands.rollback(state, "/web", version, { force: true }));
    const { version } = world.release("bad", fields);
    world.passUntil(() => world.service().rollout?.state === "rolled_back");
    for (const result of [rollBack(), rollBack()]) {
      t.like(result, { changes: [{ action: "none" }] });
      t.true(result.warnings[0].includes(version));
    }
    t.like(world.service(), { status: "running", rollout: undefined, app: { cmd: "old" } });
    t.like(rollBack(version), { changes: [{ action: "restart", after: { cmd: "bad" } }] });
  }
});
