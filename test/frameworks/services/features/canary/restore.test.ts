/** Canary releases through a restore of etcd that has lost the records of their instances. */
import test from "ava";
import { backendId } from "../../../../../src/frameworks/services/features/routes/machine/ingresses.ts";
import { routedService } from "../../../../../src/frameworks/services/features/routes/machine/pools.ts";
import { RoutingState } from "../../../../../src/frameworks/services/features/routes/machine/routing-state.ts";
import { World } from "./world.ts";

/** The backup has an unpromoted release. The ingress does not report after the restore, so no orphan is stopped for 30 s. */
function restoredAfter(change: (world: World) => void, instances: number = 3): World {
  const world = new World({ instances, canary: { instances: 1 } });
  world.release("new");
  world.pass(10_000);
  const restore = world.backUp();
  change(world);
  world.pass(60_000);
  restore();
  world.run(20_000);
  return world;
}

function routed(world: World): string[] {
  const { pools } = world.machine.command(world.now, (state) => routedService(state, "/web"));
  const ids = pools[0].backends.map(({ id }) => id);
  return [...world.live].flatMap(({ id }) => (ids.includes(backendId(id)) ? [world.commandOf(id)] : [])).sort();
}

const running = (world: World, cmd: string) => [...world.live].filter(({ id, killedAt }) => world.commandOf(id) === cmd && killedAt === undefined);

test("30.1: a canary that the backup lacks leaves the routes when its index is served", (t) => {
  const world = restoredAfter((world) => world.crash(running(world, "new")[0]));
  t.is(running(world, "new").length, 2);
  t.deepEqual(routed(world), ["new", "old", "old"]);
});

test("30.1: an instance that the backup lacks keeps running, and serves again when its replacement fails", (t) => {
  const world = restoredAfter((world) => world.promote());
  t.is(running(world, "new").length, 3);
  t.deepEqual(routed(world), ["new", "old", "old"]);
  for (const task of running(world, "old")) world.report(task, { healthy: false });
  world.settle();
  t.deepEqual(routed(world), ["new", "new", "new"]);
});

test("30.1: the canary of a single instance does not take all requests from an instance that the backup lacks", (t) => {
  const world = restoredAfter((world) => world.crash(running(world, "old")[0]), 1);
  t.deepEqual(routed(world), ["new", "old"]);
  world.report(running(world, "old").at(-1), { healthy: false });
  world.settle();
  t.deepEqual(routed(world), ["new", "old"]);
});

test("30.1: a promotion announces that the instances which the backup lacks serve again", (t) => {
  const world = restoredAfter((world) => world.crash(running(world, "new")[0]));
  const revision = (): number => world.machine.command(world.now, (state) => state.of(RoutingState).log.revision);
  world.onLaunch = () => {};
  const before = revision();
  world.promote();
  t.true(revision() > before);
  t.deepEqual(routed(world), ["new", "new", "old", "old"]);
});
