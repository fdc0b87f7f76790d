/** The decisions on the shares of images (6.14). */
import test from "ava";
import { findShortage, MAX_IMAGES, protectionRule, removalRule } from "../../../src/agent/images/image-shares.ts";
import { PullSlots } from "../../../src/agent/images/pull-slots.ts";

const charge = (owner, project, bytes, more = {}) => ({ owner, project, bytes, files: 0, images: 0, ...more });
const tenant = (owner, project?) => ({ owner, project, isRestricted: true });
const room = (bytes) => ({ bytes, files: Infinity });

test("6.14: a restricted owner holds at most what it leaves free, whatever others hold", (t) => {
  const others = charge("ads", undefined, 9_000);
  t.is(findShortage(tenant("bob"), [others, charge("bob", undefined, 500)], room(500)), undefined);
  t.deepEqual(findShortage(tenant("bob"), [charge("bob", "/a", 501)], room(499)), { measure: "bytes", limit: "owner", held: 501 });
  t.like(findShortage(tenant("bob"), [], room(-1)), { limit: "disk" });
  t.like(findShortage(tenant("bob"), [charge("bob", "/a", 0, { files: 6 })], { bytes: 9, files: 5 }), { measure: "files", limit: "owner" });
  t.like(findShortage(tenant("bob"), [charge("bob", "/a", 0, { images: MAX_IMAGES.restricted + 1 })], room(9)), { measure: "images" });
  t.is(findShortage({ owner: "admin", project: "/shop", isRestricted: false }, [charge("admin", "/shop", 890)], room(110)), undefined);
});

test("6.14: a project leaves room for its owner's other projects, also if it spreads over subgroups", (t) => {
  const spread = (bytes) => [1, 2, 3, 4].map((at) => charge("ads", `/ads/shop/${at}`, bytes / 4));
  t.is(findShortage(tenant("ads", "/ads/shop/5"), spread(400), room(600)), undefined);
  t.like(findShortage(tenant("ads", "/ads/shop/5"), spread(404), room(596)), { limit: "project" });
  t.is(findShortage(tenant("ads", "/ads/shopping"), [...spread(404), charge("ads", "/ads/shopping", 20)], room(576)), undefined);
  t.like(findShortage({ owner: "admin", project: "/shop", isRestricted: false }, [charge("admin", "/shop", 910)], room(90)), { limit: "project" });
});

test("6.14: a pull removes only its own unused images, and idle ones of those that hold more", (t) => {
  const charges = [charge("bob", "/a", 100), charge("bob", "/b", 50), charge("ads", "/c", 200), charge("eve", "/d", 10)];
  const [own, sibling, larger, smaller] = charges;
  const mayRemove = removalRule(own, charges, "bytes");
  t.deepEqual(
    [own, sibling, larger, smaller, { owner: "" }].map((each) => mayRemove({ account: each, recentUsers: [] })),
    [true, false, true, false, false],
  );
  t.true(mayRemove({ account: own, recentUsers: [own] }));
  t.false(mayRemove({ account: own, recentUsers: [own, smaller] }));
  t.false(mayRemove({ account: larger, recentUsers: [larger] }));
  t.true(removalRule(sibling, charges, "bytes")({ account: own, recentUsers: [] }));

  const legacy = charge("", undefined, 900);
  t.true(removalRule(own, [...charges, legacy], "bytes")({ account: legacy, recentUsers: [] }));
  const [filled, empty, blog] = [charge("bob", "/shop/a", 100), charge("bob", "/shop/b", 1), charge("bob", "/blog", 5)];
  const fromSubgroup = removalRule(empty, [filled, empty, blog], "bytes");
  t.deepEqual(
    [filled, blog].map((account) => fromSubgroup({ account, recentUsers: [] })),
    [true, false],
  );

  const isProtected = protectionRule(charges, 160);
  t.deepEqual(
    [[own], [larger], [larger, smaller], []].map((recentUsers) => isProtected({ account: larger, recentUsers })),
    [true, false, true, false],
  );
});

test("6.14: a project's pulls wait for each other with a reason, and delay no other project or owner", async (t) => {
  const slots = new PullSlots();
  const reasons: string[] = [];
  const acquire = (owner, project, signal = new AbortController().signal) =>
    slots.acquire({ owner, project }, (reason) => reasons.push(reason), signal);
  const held = await Promise.all(Array.from({ length: 6 }, () => acquire("bob", "/shop")));
  const cancelled = new AbortController();
  const [abandoned, waiting] = [acquire("bob", "/shop", cancelled.signal), acquire("bob", "/shop")];
  await Promise.all([acquire("bob", "/blog"), acquire("ads", "/shop")]);
  t.deepEqual(reasons, Array(2).fill("waits, because this agent is already pulling 6 images for /shop"));
  cancelled.abort();
  await t.throwsAsync(abandoned, { any: true });
  held[0]![Symbol.dispose]();
  await t.notThrowsAsync(waiting);
});
