import test from "ava";
import { lossWarning } from "../../src/cli/spare-masters.ts";

const HOST = { masters: 1, members: 1 };
const MASTER = { masters: 1, members: 0 };
const MEMBER = { masters: 0, members: 1 };

for (const [title, [masters, healthyMembers, members], loss, expected] of [
  ["one of three hosts", [3, 3, 3], HOST, undefined],
  ["a second of five hosts", [4, 4, 5], HOST, undefined],
  ["a second of three hosts", [2, 2, 3], HOST, /etcd's quorum: it leaves 1 of 3 members, and etcd needs 2/],
  ["a second of four members", [4, 3, 4], MEMBER, /etcd's quorum/],
  ["one of two members", [2, 2, 2], MEMBER, /etcd's quorum/],
  ["one of two masters", [2, 3, 3], MASTER, /the last standby/],
  ["one of two masters whose etcd is unknown", [2, 0, 0], HOST, /the last standby/],
  ["the only master", [1, 3, 3], MASTER, /the last master/],
  ["a spare member beside the only master", [1, 3, 3], MEMBER, undefined],
  ["a host of a cluster without a quorum", [1, 1, 3], HOST, undefined],
]) {
  test(`the loss of ${title} gives ${expected ? "a" : "no"} warning`, (t) => {
    const warning = lossWarning("this", { masters, healthyMembers, members }, loss);
    if (expected === undefined) t.is(warning, undefined);
    else t.regex(warning, expected);
  });
}
