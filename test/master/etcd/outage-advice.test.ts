import test from "ava";
import { outageAdvice } from "../../../src/master/etcd/outage-advice.ts";

const DOWN = "connect ECONNREFUSED";
const OTHER_CA = "unable to verify the first certificate";
const adviceFor = (...errors) => outageAdvice(errors.map((error, index) => ({ endpoint: `https://h${index + 1}:6052`, error })));

for (const [situation, errors, expected] of [
  ["members are down", [undefined, DOWN, DOWN], /^etcd waits for h2 and h3\. .* Only if most members are lost for good/],
  ["all members run", [undefined, undefined, undefined], /^Check that a majority/],
  ["a member has another CA", [OTHER_CA, undefined, DOWN], /^The etcd on h1 has another CA.*`mesarch join HOST --master/],
  ["every member has another CA", [OTHER_CA, OTHER_CA, OTHER_CA], /^A certificate is refused(?!.*lost)/],
  ["the members refuse this host", ["alert bad certificate", DOWN, undefined], /^A certificate is refused(?!.*lost)/],
  ["a certificate is not valid yet", ["certificate is not yet valid"], /^A certificate is refused(?!.*lost)/],
  ["a certificate has expired", ["certificate has expired", DOWN, DOWN], /^A certificate is refused(?!.*lost)/],
] as const) {
  test(`if ${situation}, the advice fits that, and names no command that discards state`, (t) => {
    t.regex(adviceFor(...errors), expected);
    t.notRegex(adviceFor(...errors), /(snapshot|registry) restore/);
  });
}
