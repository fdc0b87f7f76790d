import { createHash } from "node:crypto";
import test from "ava";
import { KeySpace } from "../../../src/master/etcd/keys.ts";
import { LoadPlan } from "../../../src/master/etcd/load-plan.ts";

const space = new KeySpace();
const numbered = (count, name) => Array.from({ length: count }, (_, index) => name(index));
const launchId = (index) => createHash("md5").update(String(index)).digest("hex");
const tasks = (count) => numbered(count, (index) => `t/${launchId(index)}`).flatMap((key) => [key, `${key}/s`]);

/** Reads the keys as the plan directs, and records how many keys etcd would visit for each request. */
function load(names, pageRows) {
  const stored = names.map((name) => space.key(name)).toSorted(Buffer.compare);
  const indexOf = (key) => {
    let [low, high] = [0, stored.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (stored[middle].compare(key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  };
  const [plan, read, visits] = [new LoadPlan(space), [], []];
  for (let range = plan.next; range !== undefined; range = plan.next) {
    const [from, to] = [indexOf(range.start), indexOf(range.end)];
    const keys = stored.slice(from, Math.min(to, from + pageRows));
    read.push(...keys);
    visits.push(to - from);
    plan.advance({ keys, count: to - from }, pageRows);
  }
  const isComplete = read.length === stored.length && read.every((key, index) => key === stored[index]);
  return { isComplete, requests: visits.length, largest: Math.max(...visits), visited: visits.reduce((sum, count) => sum + count) };
}

test("3.21 no request for tasks makes etcd visit more than a few pages of keys", (t) => {
  const { isComplete, largest, requests } = load(["meta", ...tasks(50_000), "w/role"], 400);
  t.true(isComplete);
  t.true(largest <= 4 * 400, `one request visited ${largest} keys`);
  t.true(requests <= 2 * 250, `${requests} requests`);
});

test("3.21 keys with a long common prefix are visited a few times, not once for each page", (t) => {
  const agents = numbered(50_000, (index) => `a/1-3-fc3c6e70-S${index}`);
  const entries = numbered(50_000, (index) => `k/${launchId(0)}/${"long-".repeat(40)}${index}`);
  for (const [names, pageRows] of [
    [agents, 400],
    [entries, 64],
  ]) {
    const { isComplete, visited } = load(names, pageRows);
    t.true(isComplete);
    t.true(visited <= 12 * names.length, `each key was visited ${visited / names.length} times`);
  }
});

test("a small registry is read with one request for each part of the key space", (t) => {
  t.like(load(["a/1", "f/1", "head", "k/s/x", "meta", ...tasks(500)], 4_000), { isComplete: true, requests: 6 });
});

test("every key is read once and in order, even if launch ids are not random", (t) => {
  const unusual = ["t/", "t/\0", "t/0100", "t/ffff", "t/zz", "t/é", "t0", "k/", "k0", "\u{10ffff}"];
  for (const prefix of ["t/00", "t/0100-", "t/task-"]) {
    for (const pageRows of [1, 7, 100]) t.true(load([...unusual, ...numbered(1_000, (index) => prefix + index + "x")], pageRows).isComplete);
  }
});
