/** The output of `apply` and `service status` for a canary. */
import test from "ava";
import { canaryLines } from "../../src/cli/services/canary.ts";
import { followRollout } from "../../src/cli/services/rollout.ts";
import { scale } from "../../src/frameworks/services/machine/commands/commands.ts";
import { World } from "../frameworks/services/features/canary/world.ts";

/** Each poll passes four seconds. */
async function follow(world, report, more = {}) {
  const call = async () => {
    world.pass(4_000);
    return { body: report.changes.map(({ id }) => world.service(id)) };
  };
  const lines = [];
  const options = { waitMs: Infinity, signal: new AbortController().signal, note: (line) => lines.push(line), ...more };
  await followRollout({ call }, report, options).catch(({ code, message }) => lines.push(`${code}: ${message}`));
  return lines.join("\n");
}

test("apply fails with the counts of a canary that was rolled back", async (t) => {
  const world = new World();
  t.regex(
    await follow(world, world.release("bad")),
    /conflict: .* was rolled back: the canary failed 100 of 100 requests, and the earlier version 0 of 200$/,
  );
});

test("apply ends when a canary waits for its promotion, also if another service waits for that", async (t) => {
  const world = new World({ canary: {} });
  const apps = [
    { ...world.fields, id: "web", cmd: "good", cpus: 0.1, mem: 32 },
    { id: "worker", cmd: "work", dependencies: ["/web"] },
  ];
  const output = await follow(world, world.apply({ id: "/", apps }, { isAdmin: true }));
  const command = `mesarch service promote /web ${world.service().runVersion}`;
  t.true(output.includes(command));
  t.regex(output, /\/worker: its rollout waits for the promotion$/);
  world.pass(15_000);
  t.regex(canaryLines(world.service(), world.now)[1], /^failed requests: canary 0 of \d+ \(0\.0%\) \| earlier version 0 of \d+/);
});

test("scale ends when the instances are ready, although a canary is still observed", async (t) => {
  const world = new World();
  world.release("good");
  world.pass(10_000);
  const report = world.command((state) => scale(state, "/web", 4, { force: true }));
  t.notRegex(await follow(world, report, { isScaling: true }), /promoted|conflict/);
  t.like(world.service(), { counts: { ready: 4 }, canary: { state: "observing" } });
});

test("after scale, a canary that was still starting can be promoted", async (t) => {
  const world = new World({ canary: {} });
  const [send, healthyAt] = [world.report.bind(world), world.now + 20_000];
  world.report = (task, status) => send(task, "healthy" in status ? { healthy: world.now >= healthyAt } : status);
  world.release("good");
  world.pass(1_000);
  const starting = world.liveTasks().filter(({ info }) => info.command.value === "good");
  const pass = world.pass.bind(world);
  world.pass = (ms) => {
    for (const task of starting) world.report(task, { healthy: true });
    pass(ms);
  };
  const report = world.command((state) => scale(state, "/web", 2, { force: true }));
  t.regex(await follow(world, report, { isScaling: true }), /run mesarch service promote/);
  t.notThrows(() => world.promote());
});

test("scale waits until the surplus instances beside a canary have stopped", async (t) => {
  const world = new World();
  world.release("good");
  world.pass(10_000);
  const report = world.command((state) => scale(state, "/web", 2, { force: true }));
  world.pass(4_000);
  const view = world.service();
  const stopping = [2, 1, 0];
  const call = async () => ({ body: [{ ...view, counts: { ...view.counts, stopping: stopping.shift() } }] });
  await followRollout({ call }, report, { waitMs: Infinity, signal: new AbortController().signal, note() {}, isScaling: true });
  t.deepEqual(stopping, []);
});

test("apply fails with the reason if a canary's responses have become redirects", async (t) => {
  const world = new World({ canary: { seconds: 1 } });
  world.outcomesOf = ({ cmd, requests }) => ({ attempts: requests, responses: requests, redirects: cmd === "new" ? requests : 0 });
  const report = world.release("new");
  world.pass(20_000);
  t.regex(await follow(world, report, { waitMs: 0 }), /^timed_out: .* undecided: nearly all of its responses are redirects/m);
});

test("status shows the requests that a canary has left without a response", (t) => {
  const world = new World();
  world.outcomesOf = ({ cmd, requests }) => ({ attempts: cmd === "new" ? 2 * requests : requests, responses: requests });
  world.release("new");
  world.passUntil(() => world.service().canary.state === "undecided");
  t.is(canaryLines(world.service(), world.now)[2], "without a response so far: canary 100 of 200 (50.0%) | earlier version 0 of 200 (0.0%)");
});

test("apply fails when a gRPC canary's time is over, and no count claims that nothing has failed", async (t) => {
  const world = new World({ routes: [{ host: "web.test", protocol: "grpc" }], canary: { seconds: 15 } });
  t.regex(await follow(world, world.release("new")), /^conflict: \/web waits for its promotion: .* gRPC errors in trailers/m);
  const lines = canaryLines(world.service(), world.now);
  t.regex(lines[1], /^failed requests, without gRPC errors in trailers: canary none seen in \d+ \| earlier version none seen in \d+$/);
  t.regex(lines.at(-1), /run mesarch service promote/);
  world.promote();
  t.regex(world.messages.join("\n"), /no failure was seen in the canary's \d+ requests, without gRPC errors in trailers/);
});
