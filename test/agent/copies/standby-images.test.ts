/** Tests that an agent pulls and keeps the images of a copy (21.10). */
import test from "ava";
import { Provisioner } from "../../../src/agent/runs/provisioner.ts";
import { IMAGE_CREDENTIALS_VARIABLE } from "../../../src/core/model/volumes/copy-tasks.ts";
import { secretVariable } from "../../../src/frameworks/services/launch/environment.ts";
import { abortable } from "../../../src/util/async/abort.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";
import { RunGrant } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { destroy } from "../../core/master/operations/builders.ts";
import { copiedPair, MemoryHosts } from "./memory-hosts.ts";

const image = (reference: string, more: object = {}) => ({ reference, isCached: true, ...more });

/** The copy on `b` has no task. `roots` has the reference of each root file system on `b`, by its id. */
async function start(t) {
  const world = new MemoryHosts();
  t.teardown(() => world[Symbol.asyncDispose]());
  const { a, b, writer, follower } = await copiedPair(world);
  const roots = new Map<string, string>();
  const registry = { requests: [], answer: async (_reference: string) => {} };
  const releaseAll = async (isReleased) => [...roots.keys()].forEach((id) => isReleased(id.split("/")[0]) && roots.delete(id));
  const images = {
    async rootFor(id, request, signal) {
      registry.requests.push(request);
      await abortable(registry.answer(request.reference), signal);
      roots.set(id, request.reference);
    },
    release: (runId) => releaseAll((id) => id === runId),
    releaseOthers: (runIds) => releaseAll((id) => !runIds.includes(id)),
  };
  const end = (task) => (b.kill(task), world.pass(0));
  const restart = () => b.stop().then(() => b.start());
  await end(follower);
  b.provisioner = new Provisioner({ images, isolation: new Set(), findUser: async () => ({ uid: 7, gid: 7, groups: [] }) });
  await restart();
  const follow = (wanted, options = {}) => b.run({ action: "follow", source: a.set, everySeconds: 60, images: wanted }, options);
  return { world, a, b, writer, registry, follow, end, restart, kept: () => [...roots.values()] };
}

test("21.10: images are pulled with the task's owner, user and credentials", async (t) => {
  const { registry, follow } = await start(t);
  const variables = ["one", "two"].map((text) => secretVariable(IMAGE_CREDENTIALS_VARIABLE, Buffer.from(text)));
  const command = { value: "sleep", user: "alice", arguments: [], uris: [], environment: { variables } };
  const pin = { isFromTag: true, peers: ["a:1"] };
  const task = await follow([image("db", { credentials: 1, pin }), image("app")], {
    task: { command },
    grant: RunGrant.fromPartial({ users: ["alice"] }),
  });
  t.deepEqual(task.report.images, { state: "present" });
  const rights = { owner: "alice", user: { uid: 7 } };
  t.like(registry.requests, [
    { reference: "db", credentials: "two", pin, ...rights },
    { reference: "app", credentials: undefined, ...rights },
  ]);
});

test("21.10: images outlast the task and the agent, and go with the next images or the volume", async (t) => {
  const { world, b, follow, end, restart, kept } = await start(t);
  await end(await follow([image("db:1"), image("app:1")]));
  await restart();
  t.deepEqual(kept(), ["db:1", "app:1"]);
  await end(await follow([image("db:2")]));
  t.deepEqual(kept(), ["db:2"]);
  b.operate(destroy(b.volumes));
  await world.pass(0);
  t.deepEqual(kept(), []);
});

test("21.10: a slow pull delays neither a round, nor the end of the task, nor a recovery, and the next task continues it", async (t) => {
  const { world, b, registry, follow, end, kept } = await start(t);
  const pull = Promise.withResolvers<void>();
  registry.answer = () => pull.promise;
  const first = await follow([image("db")]);
  t.truthy(first.report.snapshot);
  t.deepEqual([...new Set(first.statuses.map(({ labels }) => /"images":\{"state":"(\w+)"/.exec(labels.labels.at(-1).value)?.[1]))], ["fetching"]);
  await end(first);
  t.is(first.state, "TASK_KILLED");
  await end(await follow([image("db")]));
  const instance = await b.run({ action: "write", generation: 2, from: "latest" });
  t.is(instance.state, "TASK_RUNNING");
  pull.resolve();
  await world.pass(0);
  t.deepEqual([registry.requests.length, kept()], [1, ["db"]]);
  await end(instance);
  t.deepEqual(kept(), []);
});

test("21.10: a failed pull is reported and retried, and a restarted agent checks the images again", async (t) => {
  const { world, registry, follow, restart, kept } = await start(t);
  registry.answer = async (reference) => {
    if (reference === "db") throw new MesarchError("refused", "access denied", { remedy: "Log in." });
  };
  const task = await follow([image("db"), image("app")]);
  t.deepEqual([task.report.images, task.report.problem, kept()], [{ state: "failed", message: "access denied. Log in." }, undefined, ["app"]]);
  registry.answer = async () => {};
  await world.pass(10_000);
  t.deepEqual([task.report.images, kept()], [{ state: "present" }, ["db", "app"]]);
  registry.answer = () => new Promise(() => {});
  await restart();
  t.deepEqual(task.report.images, { state: "fetching" });
});

test("21.10: a refusal is no failure if the instance may have other rights, but an outage is", async (t) => {
  const { registry, follow, end } = await start(t);
  for (const [code, state] of [
    ["refused", "unknown"],
    ["unavailable", "failed"],
  ]) {
    registry.answer = () => Promise.reject(new MesarchError(code, "no"));
    const task = await follow([image("db", { mayLackAccess: true })]);
    t.is(task.report.images.state, state);
    await end(task);
  }
});
