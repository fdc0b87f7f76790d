/** Tests what an agent lists for the inventory of a framework (21.7). */
import test from "ava";
import { encodeInventory, INVENTORY_EXECUTOR, parseInventoryPage, SETS_PER_PAGE } from "../../../src/core/model/set-inventory.ts";
import { LINEAGE } from "./copy-leader.ts";
import { copiedPair, MemoryHosts } from "./memory-hosts.ts";

/** Returns undefined if the agent does not answer. */
async function list(world, host, caller, from?) {
  host.message({ frameworkId: "framework-1", executorId: INVENTORY_EXECUTOR, data: encodeInventory({ id: "request", from }), ...caller });
  await world.pass(0);
  const data = host.messages.pop()?.data;
  return data && parseInventoryPage(data);
}

test("21.7: an agent lists its sets with their state, their peer and the instance that writes", async (t) => {
  await using world = new MemoryHosts();
  const { a, b, writer, follower } = await copiedPair(world);
  const { snapshot } = follower.report;
  const common = { role: "db", owner: "alice", sizes: [64], snapshots: [snapshot], isChanging: false };
  t.like(await list(world, a, { principal: "services" }), {
    id: "request",
    address: a.address,
    sets: [{ ...common, state: { lineage: LINEAGE, role: "writer" }, peer: "b", writer: { taskId: writer.launchId, isRunning: true } }],
  });
  t.like(await list(world, b, { principal: "services" }), { sets: [{ ...common, state: { role: "copy" }, peer: "a", writer: undefined }] });
});

test("21.7: a framework learns nothing of the sets of another principal, and an earlier master's request is not answered", async (t) => {
  await using world = new MemoryHosts();
  const { a } = await copiedPair(world);
  for (const principal of ["eve", ""]) t.deepEqual((await list(world, a, { principal })).sets, []);
  t.is(await list(world, a, {}), undefined);
});

test("21.7: the sets from before the cluster was secured are listed only if the masters ask for them", async (t) => {
  await using world = new MemoryHosts();
  const { a } = await copiedPair(world);
  a.createVolumes(["open"], "", 8, { isOpen: true });
  await a.once({ action: "write", name: "open" });
  const kinds = async (caller) => (await list(world, a, caller)).sets.map(({ isOpen }) => isOpen === true).sort();
  t.deepEqual(await kinds({ principal: "services", listsOpenVolumes: true }), [false, true]);
  t.deepEqual(await kinds({ principal: "other", listsOpenVolumes: true }), [true]);
  t.deepEqual(await kinds({ principal: "eve" }), []);
});

test("21.7: many sets are listed in pages, each with the name from its instruction", async (t) => {
  await using world = new MemoryHosts();
  const host = await world.add("a");
  const names = Array.from({ length: SETS_PER_PAGE + 1 }, (_, number) => `set${number}`);
  for (const name of names) {
    host.createVolumes([name], "alice", 8);
    await host.once({ action: "write", name });
  }
  const first = await list(world, host, { principal: "services" });
  const second = await list(world, host, { principal: "services" }, first.next);
  t.deepEqual([first.sets.length, second.next], [SETS_PER_PAGE, undefined]);
  t.deepEqual([...first.sets, ...second.sets].map(({ name }) => name).sort(), names.sort());
});

test("21.7: an agent names a task until that has created its set", async (t) => {
  await using world = new MemoryHosts();
  const host = await world.add("a");
  const creation = Promise.withResolvers();
  host.beforeCall = () => creation.promise;
  const task = await host.run({ action: "write" });
  const before = await list(world, host, { principal: "services" });
  creation.resolve();
  await world.pass(0);
  const after = await list(world, host, { principal: "services" });
  t.deepEqual([before.sets.length, before.creators], [0, [task.launchId]]);
  t.deepEqual([after.sets.length, after.creators], [1, []]);
});

test("21.7: an instance that is being killed is not listed as running", async (t) => {
  await using world = new MemoryHosts();
  const { a, writer } = await copiedPair(world);
  a.kill(writer, 60_000);
  const { sets } = await list(world, a, { principal: "services" });
  t.deepEqual(sets[0].writer, { taskId: writer.launchId, isRunning: false });
});
