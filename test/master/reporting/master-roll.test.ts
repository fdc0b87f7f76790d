import test from "ava";
import { MasterRoll } from "../../../src/master/reporting/master-roll.ts";

const [a, b, c] = ["a", "b", "c"].map((name, i) => ({ name, address: `10.0.0.${i + 1}:6050` }));
const members = [1, 2, 3].map((i) => `https://10.0.0.${i}:2379`);

function rollOf(seenAt) {
  const roll = new MasterRoll();
  for (const [{ name, address }, time] of seenAt) roll.noteHeartbeat(name, address, time);
  return roll;
}

test("a master is missing after 10 s without a heartbeat, until its etcd member is removed", (t) => {
  const roll = rollOf([
    [b, 0],
    [c, 0],
    [b, 9_000],
  ]);
  t.deepEqual(roll.missing(a, [a, b], members, 9_000), { masters: [], isComplete: true });
  t.deepEqual(roll.missing(a, [a, b, c], members, 10_000).masters, [{ name: "c", address: "10.0.0.3" }]);
  t.deepEqual(roll.missing(a, [a, b], members.slice(0, 2), 10_000).masters, []);
});

test("a master that has just started knows the missing one from the members of etcd", (t) => {
  t.deepEqual(rollOf([]).missing(a, [a, b], members, 0).masters, [{ name: "10.0.0.3", address: "10.0.0.3" }]);
  t.deepEqual(rollOf([]).missing(a, [a], undefined, 0), { masters: [], isComplete: false });
});

test("without a master for each member, a master is missing for a day, or until another one replaces it", (t) => {
  const roll = rollOf([[c, 0]]);
  t.deepEqual(roll.missing(a, [a], undefined, 60_000), { masters: [c], isComplete: false });
  t.deepEqual(roll.missing(a, [a], undefined, 86_400_000).masters, []);
  roll.noteHeartbeat(b.name, b.address, 60_000);
  t.deepEqual(roll.missing(a, [a, b], undefined, 60_000).masters, []);
});

const NONE_MISSING = { masters: [], isComplete: false };

test("a removal is reported only if it leaves fewer than three members", (t) => {
  const isReported = (before, left) => rollOf([]).shrinkage({ before, left }, NONE_MISSING, 0) !== undefined;
  t.deepEqual([isReported(3, 2), isReported(3, 1), isReported(2, 1)], [true, true, true]);
  t.deepEqual([isReported(1, 1), isReported(2, 2), isReported(5, 3)], [false, false, false]);
});

test("masters without members of their own count as removed when the last other one is no longer missing", (t) => {
  const roll = rollOf([
    [b, 0],
    [c, 1_000],
  ]);
  t.is(roll.shrinkage(undefined, NONE_MISSING, 86_400_000), undefined);
  t.deepEqual(roll.shrinkage(undefined, NONE_MISSING, 86_401_000), { before: 3, left: 1, ofEtcd: false });
  t.is(rollOf([]).shrinkage(undefined, NONE_MISSING, 86_401_000), undefined);
});

test("a master that has been down for a day, and is still listed as missing, does not count as removed", (t) => {
  t.is(rollOf([[b, 0]]).shrinkage({ before: 2, left: 2 }, { masters: [b], isComplete: true }, 86_401_000), undefined);
});
