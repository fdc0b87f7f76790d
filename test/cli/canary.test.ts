/** The output of `apply` and `service status` for a canary. */
import test from "ava";
import { canaryLines } from "../../src/cli/services/canary.ts";
import { followRollout } from "../../src/cli/services/rollout.ts";
import { World } from "../frameworks/services/features/canary/world.ts";

/** Each poll passes four seconds. */
async function follow(world, report) {
  const call = async () => {
    world.pass(4_000);
    return { body: report.changes.map(({ id }) => world.service(id)) };
  };
  const lines = [];
  const options = { waitMs: Infinity, signal: new AbortController().signal, note: (line) => lines.push(line) };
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
