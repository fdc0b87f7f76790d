import test from "ava";
import { SourceResolver } from "../../../src/util/net/source-resolver.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

test("addresses and ranges are split by family, and invalid sources are dropped", async (t) => {
  const resolver = new SourceResolver(new ManualClock(), async () => t.fail("no name was given"));
  t.deepEqual(await resolver.resolve("10.0.0.2 fd00::/8 10.208.0.0/12 10.0.0.2 10.0.0.0/33 a;b\n-j"), {
    ipv4: ["10.0.0.2", "10.208.0.0/12"],
    ipv6: ["fd00::/8"],
    unresolved: [],
    refreshMs: undefined,
  });
});

test("a name keeps its addresses while its lookups fail, and follows a change", async (t) => {
  const clock = new ManualClock();
  const known = new Map([["a", ["10.0.0.1", "fd00::1"]]]);
  const resolver = new SourceResolver(clock, async (name) => known.get(name) ?? Promise.reject(new Error("ENOTFOUND")));
  t.like(await resolver.resolve("a b"), { ipv4: ["10.0.0.1"], ipv6: ["fd00::1"], unresolved: ["b"], refreshMs: 5_000 });
  known.clear();
  clock.advance(60_000);
  t.deepEqual((await resolver.resolve("a")).ipv4, ["10.0.0.1"]);
  known.set("a", ["10.0.0.9"]);
  clock.advance(5_000);
  t.deepEqual(await resolver.resolve("a"), { ipv4: ["10.0.0.9"], ipv6: [], unresolved: [], refreshMs: 60_000 });
});

test("a lookup that hangs does not withhold the other sources", async (t) => {
  const clock = new ManualClock();
  const pending = new SourceResolver(clock, () => new Promise(() => {})).resolve("10.0.0.1 slow");
  clock.advance(2_000);
  t.like(await pending, { ipv4: ["10.0.0.1"], unresolved: ["slow"] });
});
