/** A change of many services is paused between its steps. Each reading of the clock takes a millisecond here, so a turn has only a few steps. */
import { setImmediate as nextIteration } from "node:timers/promises";
import test, { type ExecutionContext } from "ava";
import { feedPage } from "../../../src/frameworks/services/features/routes/machine/feed-pages.ts";
import { apply } from "../../../src/frameworks/services/machine/commands/apply.ts";
import type { Services } from "../../../src/frameworks/services/services.ts";
import { MemoryStore, systemClock } from "../../../src/sdk/index.ts";
import { idle, startApi } from "./api/in-process.ts";
import { definitions } from "./definitions.ts";

const COUNT = 150;
const OPTIONS = { owner: { principal: "" }, force: true };
const SHOP = definitions({ id: "shop", apps: Array.from({ length: COUNT }, (_, i) => idle(`s${i}`, { routes: [{ host: `s${i}.test` }] })) });

async function start(t: ExecutionContext, store: MemoryStore = new MemoryStore(), options: object = {}): Promise<Services> {
  let now = 0;
  const { context } = await startApi(t, { clock: { ...systemClock, now: () => (now += 1) }, ...options }, store);
  return context.services;
}

/** Returns the most services that got a new version or deployment in one iteration of the event loop, and how many did in all. */
async function changesPerIteration({ machine }: Services, command: () => Promise<unknown>): Promise<{ most: number; total: number }> {
  const deployments = (): Set<string> =>
    machine.read(({ services }) => new Set(services.values().map(({ record }) => `${record.id} ${record.deployment!.id}`)));
  const counts: number[] = [];
  let [before, isDone] = [deployments(), false];
  const done = command().finally(() => (isDone = true));
  for (; !isDone; await nextIteration()) {
    const after = deployments();
    counts.push(after.difference(before).size);
    before = after;
  }
  await done;
  return { most: Math.max(...counts), total: counts.reduce((sum, count) => sum + count) };
}

async function untilHalfDone({ queries }: Services): Promise<void> {
  while (queries.serviceIds().length < COUNT / 2) await nextIteration();
}

test("an apply, a restart and a removal of a large group each change only a few services in one step", async (t) => {
  const services = await start(t);
  for (const command of [() => services.apply(SHOP, OPTIONS), () => services.restart("/shop", OPTIONS), () => services.remove("/shop", OPTIONS)]) {
    const { most, total } = await changesPerIteration(services, command);
    t.is(total, COUNT);
    t.true(most <= 5, `${most} services in one step`);
  }
});

test("other commands and the routing table wait for a paused command, and its writes are one output (18.13)", async (t) => {
  const outputs: number[] = [];
  const onWrites = (writes) => outputs.push(new Set(writes.map(({ key }) => key).filter((key) => key.startsWith("service/"))).size);
  const services = await start(t, undefined, { onWrites });
  const applied = services.apply(SHOP, OPTIONS);
  await untilHalfDone(services);
  t.true(services.queries.serviceIds().length < COUNT);
  const page = services.machine.readBetweenCommands((state) => feedPage(state, undefined));
  const restarted = await services.restart("/shop", OPTIONS);
  await applied;
  t.is(restarted.changes.length, COUNT);
  t.is((await page).entries.length, COUNT);
  t.is(outputs.find(Boolean), COUNT);
});

test("a term that ends while a command is paused stores nothing of it (18.13)", async (t) => {
  const store = new MemoryStore();
  const teardowns = [];
  const services = await start({ teardown: (endTerm) => void teardowns.push(endTerm) } as ExecutionContext, store);
  const applied = services.apply(SHOP, OPTIONS);
  await untilHalfDone(services);
  for (const endTerm of teardowns) endTerm();
  await t.throwsAsync(applied, { code: "unavailable" });
  t.deepEqual((await start(t, store)).queries.serviceIds(), []);
});

test("an ingress gets no table of a command that has failed halfway (18.13)", async (t) => {
  const services = await start(t);
  let isDue = false;
  const failed = services.machine.commandInSteps(function* (state) {
    const steps = apply(state, SHOP, OPTIONS);
    while (state.services.size < COUNT / 2) yield void steps.next();
    for (; !isDue; yield);
    throw new Error("a bug");
  });
  await untilHalfDone(services);
  const page = services.machine.readBetweenCommands((state) => feedPage(state, undefined));
  isDue = true;
  await Promise.all([t.throwsAsync(page, { code: "unavailable" }), t.throwsAsync(failed), t.throwsAsync(services.done)]);
});
