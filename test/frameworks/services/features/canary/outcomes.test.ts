/** Canaries whose faults are not in their errors, and the remarks on a verdict. */
import test from "ava";
import * as commands from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { World } from "./world.ts";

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

test("30.2: a promotion names the limits of its counts, until the next change", (t) => {
  const alone = { instances: 1, upgradeStrategy: { minimumHealthCapacity: 0, maximumOverCapacity: 0 } };
  for (const [world, remark] of [
    [Object.assign(new World(), { outcomesOf: undefined }), /an ingress of an earlier release does not see hangs/],
    [withOutcomes(new World(alone), { attempts: 200 }), /open and abandoned requests are not judged/],
    [withOutcomes(new World(alone), { clientErrors: 100 }), /4xx status, which is not judged/],
  ]) {
    world.release("new");
    world.passUntil(() => world.service().status === "running");
    t.regex(
      world.messages.find((message) => message.includes("was promoted")),
      remark,
    );
    t.regex(world.service().canaryRemarks[0], remark);
    world.pass(1_000);
    world.command((state) => commands.scale(state, "/web", 2, {}));
    t.is(world.service().canaryRemarks, undefined);
  }
});

test("30.2: the counts of an ingress of 0.8.0 cause no rollback before 100 requests", (t) => {
  for (const [ingress, counts] of [
    [{}, /failed 20 of 20 /],
    [{ outcomesOf: undefined }, /failed 100 of 100 /],
  ]) {
    const world = Object.assign(new World(), { requests: 20 }, ingress);
    world.release("bad");
    world.passUntil(() => world.service().rollout?.state === "rolled_back");
    t.regex(world.service().rollout.failure.message, counts);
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
