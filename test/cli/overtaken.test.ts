/** A command follows the version that it has created, whatever happens before its first poll. */
import test from "ava";
import { followRollout } from "../../src/cli/services/rollout.ts";
import * as commands from "../../src/frameworks/services/machine/commands/commands.ts";
import { SimulatedCluster } from "../frameworks/services/driver.ts";

const FORCE = { force: true };
const OWNER = { ...FORCE, owner: { principal: "alice" } };
const apply = (fields: object) => (cluster: SimulatedCluster) => cluster.apply(fields, OWNER);
const scale = (count: number) => (cluster: SimulatedCluster) => cluster.command((state) => commands.scale(state, "/web", count, FORCE));
const rollback = (cluster: SimulatedCluster) => cluster.command((state) => commands.rollback(state, "/web", undefined, FORCE));
const remove = (cluster: SimulatedCluster) => cluster.command((state) => commands.remove(state, "/web", FORCE));

/** Returns the error message of the first command. `isOld` removes what a framework of release 0.9.0 does not send. */
async function follow(first, second, { isScaling = false, isOld = false } = {}): Promise<string | undefined> {
  const cluster = new SimulatedCluster(2);
  apply({ cmd: "v1" })(cluster);
  cluster.run(3_000);
  const report = { ...first(cluster), ...(isOld && { definitionVersions: undefined }) };
  second(cluster);
  const call = async () => {
    cluster.run(20_000);
    return { body: [{ ...cluster.service(), ...(isOld && { definitionVersion: undefined }) }] };
  };
  const options = { waitMs: Infinity, signal: new AbortController().signal, note() {}, operator: { async *logs() {} }, isScaling };
  return followRollout({ call }, report, options).catch(({ message }) => message);
}

const OVERTAKEN = "/web was changed again during its rollout";

for (const [title, first, second] of [
  ["another program", apply({ cmd: "crash" }), apply({ cmd: "v3" })],
  ["the earlier file", apply({ cmd: "crash" }), apply({ cmd: "v1" })],
  ["a rollback", apply({ cmd: "crash" }), rollback],
  ["a change that restarts nothing", apply({ cmd: "v1", backoffSeconds: 2 }), apply({ cmd: "v1", backoffSeconds: 3 })],
  ["a version that is rolled back", apply({ cmd: "v2" }), apply({ cmd: "v3", releaseStep: "crash", autoRollback: true })],
  ["a new service in place of the removed one", remove, apply({ cmd: "v1" })],
]) {
  test(`a command fails if it is overtaken by ${title}`, async (t) => {
    t.is(await follow(first, second), OVERTAKEN);
  });
}

test("apply detects a later version with a framework of release 0.9.0", async (t) => {
  t.is(await follow(apply({ cmd: "crash" }), apply({ cmd: "v3" }), { isOld: true }), OVERTAKEN);
});

test("neither a scaling nor the same file fails an apply, and an apply does not fail a scaling", async (t) => {
  t.is(await follow(apply({ cmd: "v2" }), scale(2)), undefined);
  t.is(await follow(apply({ cmd: "v2" }), scale(2), { isOld: true }), undefined);
  t.is(await follow(apply({ cmd: "v2" }), apply({ cmd: "v2" })), undefined);
  t.is(await follow(scale(2), apply({ cmd: "v2" }), { isScaling: true }), undefined);
});

test("an automatic rollback of its own version is reported with its cause", async (t) => {
  t.regex(await follow(apply({ cmd: "v2", releaseStep: "crash", autoRollback: true }), () => {}), /failed, and was rolled back/);
});
