import { setImmediate as nextTurn } from "node:timers/promises";
import test from "ava";
import { TransferSlots } from "../../../src/agent/copies/transfer-slots.ts";

/** The first letter of a transfer's name is its peer. */
function newSlots() {
  const slots = new TransferSlots();
  const begun: string[] = [];
  const ask = (kind: "complete" | "difference", name: string, owner = "bob", project?: string) => {
    const controller = new AbortController();
    const { waitsFor, granted } = slots.request(
      kind,
      { ownership: { role: "db", principal: "services", owner }, project },
      name[0]!,
      controller.signal,
    );
    granted.then(
      () => begun.push(name),
      () => {},
    );
    return { waitsFor, abort: () => controller.abort() };
  };
  return { begun, ask };
}

test("complete transfers and a busy peer do not delay the differences of others, and waiters begin in order (21.3)", async (t) => {
  const { begun, ask } = newSlots();
  const complete = ["a1", "b1", "c1", "d1", "e1"].map((name) => ask("complete", name));
  const differences = ["x1", "x2", "x3", "x4", "y1"].map((name) => ask("difference", name));
  await nextTurn();
  t.deepEqual(begun.splice(0), ["a1", "b1", "x1", "x2", "x3", "y1"]);
  for (const ended of [complete[2], complete[0], differences[0]]) ended!.abort();
  await nextTurn();
  t.deepEqual(begun, ["d1", "x4"]);
});

for (const kind of ["complete", "difference"] as const) {
  test(`owners with many ${kind} transfers leave slots for others, and all take turns when none is left (21.3)`, async (t) => {
    const { begun, ask } = newSlots();
    const flood = (owner: string) => Array.from({ length: 20 }, (_, i) => ask(kind, `${i % 10}${owner}`, owner));
    const floods = ["a", "b", "c", "d"].map(flood);
    for (const each of floods) t.deepEqual([each[0].waitsFor, each.at(-1)!.waitsFor], [undefined, "share"]);
    const last = flood("e");
    t.is(ask(kind, "0new", "new").waitsFor, "host");
    for (const ended of last) ended.abort();
    for (const ended of floods[3].slice(0, 2)) ended.abort();
    await nextTurn();
    t.true(begun.includes("0new"));
  });
}

for (const kind of ["complete", "difference"] as const) {
  test(`a token's ${kind} transfers leave a slot for its owner's other projects, whatever groups it creates (21.3)`, (t) => {
    const cases = [
      [() => "/shop", "/blog"],
      [(i) => `/shop/${i}`, "/blog"],
      [(i) => `/shop/${i % 2}/${i}/deep`, "/blog"],
      [() => "/ads/shop", "/ads/blog"],
      [(i) => `/ads/shop/${i}`, "/ads/blog"],
      [() => "/a/b/shop", "/a/b/blog"],
    ] as const;
    for (const [projectOf, sibling] of cases) {
      for (const peers of [1, 10]) {
        // The share of a second owner is too small to leave a slot at each of three levels.
        for (const isBusy of sibling === "/a/b/blog" ? [false] : [false, true]) {
          const { ask } = newSlots();
          if (isBusy) for (const name of ["1", "2"]) ask(kind, name, "other");
          const flood = Array.from({ length: 20 }, (_, i) => ask(kind, `${i % peers}`, "bob", projectOf(i)));
          t.deepEqual([flood[0].waitsFor, flood.at(-1)!.waitsFor], [undefined, "project"], projectOf(0));
          t.is(ask(kind, "0", "bob", sibling).waitsFor, undefined, projectOf(0));
        }
      }
    }
  });
}

test("a project on an idle host gets two complete transfers and six differences (21.3)", (t) => {
  const count = (kind, project) => {
    const { ask } = newSlots();
    return Array.from({ length: 10 }, (_, i) => ask(kind, `${i}`, "bob", project)).filter(({ waitsFor }) => waitsFor === undefined).length;
  };
  t.deepEqual(
    [count("complete", "/shop"), count("difference", "/shop"), count("complete", "/ads/shop"), count("difference", "/ads/shop")],
    [2, 6, 2, 5],
  );
});

test("projects take turns if their owner gets only one slot (21.3)", async (t) => {
  const { begun, ask } = newSlots();
  for (const owner of ["a", "a", "b", "b", "c", "c"]) ask("complete", "x", owner);
  const [first] = ["/shop/a", "/shop/b", "/shop/c"].map((project) => ask("complete", project, "bob", project));
  const blog = ask("complete", "/blog", "bob", "/blog");
  t.is(blog.waitsFor, "share");
  for (const ended of [first, blog]) ended.abort();
  await nextTurn();
  t.deepEqual(begun.slice(6), ["/shop/a", "/blog", "/shop/b"]);
});
