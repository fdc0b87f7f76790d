/** The permission to fetch snapshots, and the owners' shares of transfers. */
import test from "ava";
import type { FetchAnswer } from "../../../src/core/interfaces/copy-transport.ts";
import { LINEAGE } from "./copy-leader.ts";
import { copiedPair, type MemoryHost, MemoryHosts } from "./memory-hosts.ts";

const MINUTE = 60_000;

/** Sends a request that is right in everything but its caller. */
function fetchAs(caller: string, source: MemoryHost, target: MemoryHost, more: object = {}): Promise<FetchAnswer> {
  const ownership = { role: "db", principal: "services", owner: "alice" };
  const request = { source: source.set, target: target.set, ownership, lineage: LINEAGE, generation: 1, purpose: "round", snapshots: [], caller };
  return source.agent!.copies!.fetch({ ...request, ...more } as never, async (answer) => answer, new AbortController().signal);
}

test("an agent gets a snapshot only while the masters confirm its task (21.1)", async (t) => {
  await using world = new MemoryHosts();
  const assigned = new Set(["b"]);
  let checks = 0;
  world.checkFetch = async ({ caller }) => ((checks += 1), assigned.has(caller!));
  const { a, b, follower } = await copiedPair(world);
  const { snapshot } = follower.report!;
  t.is(b.valueIn(snapshot), "1");
  await world.pass(5 * MINUTE);
  t.is(checks, 1, "the rounds do not ask again");
  for (const purpose of ["round", "handover", "seed"]) {
    const answer = await fetchAs("other", a, b, { purpose, snapshot: a.stored.at(-1) });
    t.like(answer, { set: undefined, snapshot: undefined, problem: { code: "failed" } }, purpose);
  }
  assigned.clear();
  await world.pass(6 * MINUTE);
  t.regex(follower.report!.problem!.message, /no task that needs these volumes/);
  world.checkFetch = async () => undefined;
  t.like(await fetchAs("b", a, b), { problem: { code: "unreachable" } }, "an outage does not undo the denial");
});

test("without masters, only the rounds of a known copy continue, also after a restart of the source (21.1)", async (t) => {
  await using world = new MemoryHosts();
  const { a, b, follower } = await copiedPair(world);
  t.is(a.record!.followers![0].principal, undefined, "as in release 0.4.0");
  world.checkFetch = async () => undefined;
  for (const value of ["2", "3"]) {
    await a.stop();
    await a.start();
    a.files.set("value", value);
    await world.pass(MINUTE);
    t.is(b.valueIn(follower.report!.snapshot), value);
  }
  const refusal = { snapshot: undefined, problem: { code: "unreachable" } };
  t.like(await fetchAs("other", a, b), refusal);
  t.like(await fetchAs("b", a, b, { purpose: "seed", snapshot: a.stored.at(-1) }), refusal);
});

const SHARES = [
  { cause: "share", tasks: [{ owner: "bob" }, { owner: "bob" }, { owner: "bob" }, { owner: "ads" }] },
  { cause: "project", tasks: ["/shop/a", "/shop/b", "/shop/c", "/blog/a"].map((service) => ({ owner: "bob", service })) },
];

for (const side of ["source", "target"]) {
  for (const { cause, tasks } of SHARES) {
    test(`transfers wait on the ${side} and report the cause "${cause}", while another owner's or project's begins (21.3)`, async (t) => {
      await using world = new MemoryHosts();
      const shared = await world.add("shared");
      const link = Promise.withResolvers<void>();
      const begun: number[] = [];
      const followers = [];
      for (const [i, options] of tasks.entries()) {
        const other = await world.add(`host${i}`);
        const [source, target] = side === "source" ? [shared, other] : [other, shared];
        for (const host of [source, target]) host.createVolumes([`set${i}`], options.owner);
        source.beforeCall = (call) => (call === "send" ? (begun.push(i), link.promise) : undefined);
        await source.run({ action: "write" }, options);
        const address = { ...source.set, volumeId: `${source.agentId}-set${i}` };
        followers.push(await target.run({ action: "follow", source: address, everySeconds: 600 }, options));
      }
      await world.pass(10_000);
      t.deepEqual(begun, [0, 1, 3]);
      t.deepEqual(
        followers.map(({ report }) => report!.wait),
        [undefined, undefined, { side, cause }, undefined],
      );
      link.resolve();
      await world.pass(0);
      for (const { report } of followers) t.deepEqual([report!.wait, report!.snapshots.length], [undefined, 1]);
    });
  }
}
