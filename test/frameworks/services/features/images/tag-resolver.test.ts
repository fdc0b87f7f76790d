import test from "ava";
import { type Resolution, TagResolver } from "../../../../../src/frameworks/services/features/images/tag-resolver.ts";
import { MesarchError, systemClock } from "../../../../../src/sdk/index.ts";

const digest = `sha256:${"1".repeat(64)}`;
const NEVER = new AbortController().signal;
const AGENTS: Readonly<Record<string, () => Promise<Resolution>>> = {
  good: async () => ({ digest }),
  old: () => Promise.reject(new MesarchError("refused", "it is too old")),
  plain: async () => ({}),
  stalled: () => new Promise(() => {}),
  denied: async () => ({ error: "denied", isUnreachable: false }),
};

function setUp() {
  const asked: string[] = [];
  const resolveImage = async (address: string) => (asked.push(address), { isUnreachable: false, ...(await AGENTS[address]!()) });
  const resolver = new TagResolver({ resolveImage } as never, systemClock);
  const resolve = (agents: string[], caller = "ann", signal = NEVER) =>
    resolver.resolve({ reference: "web", credentials: undefined, agents }, caller, signal);
  return { asked, resolve };
}

test("an agent that is old, stalled, without containers or without credentials is passed over", async (t) => {
  const { asked, resolve } = setUp();
  t.like(await resolve(["old", "stalled", "plain", "denied", "good", "good"]), { digest });
  t.deepEqual(asked, ["old", "stalled", "plain", "denied", "good"]);
});

test("a refusal by the registry is distinguished from agents that cannot ask", async (t) => {
  const { resolve } = setUp();
  t.deepEqual(await resolve(["old", "denied", "denied", "good"]), { error: "denied", isUnreachable: false });
  t.deepEqual(await resolve(["old", "plain"]), { error: "it is too old", isUnreachable: true, isUnasked: true });
  t.deepEqual(await resolve(["plain"]), {});
});

test("one caller cannot use up the resolutions, and its own end at the deadline", async (t) => {
  const { resolve } = setUp();
  const deadline = new AbortController();
  const open = Array.from({ length: 16 }, () => resolve(["stalled"], "ann", deadline.signal));
  t.like(await resolve(["good"]), { error: "too many tags are being resolved" });
  t.like(await resolve(["good"], "bob"), { digest });
  deadline.abort();
  t.true((await Promise.all(open)).every(({ isUnreachable }) => isUnreachable));
  t.like(await resolve(["good"]), { digest });
});

test("several callers together leave room for another", async (t) => {
  const { resolve } = setUp();
  const deadline = new AbortController();
  const open = ["a", "b", "c", "d", "e", "f"].flatMap((caller) => Array.from({ length: 16 }, () => resolve(["stalled"], caller, deadline.signal)));
  t.like(await resolve(["good"], "bob"), { digest });
  deadline.abort();
  await Promise.all(open);
});
