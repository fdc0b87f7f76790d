/** The checkers and the reports of the chaos harness use the numbers of docs/protocol/invariants.md. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { check } from "../../chaos/checkers/index.ts";
import { meanings } from "../../chaos/real/report/meanings.ts";
import { OPTIONS } from "../chaos/verdicts.ts";
import { missingFrom } from "./reference-page.ts";

const page = readFileSync(join(import.meta.dirname, "../../docs/protocol/invariants.md"), "utf8");
const stated = Array.from(page.matchAll(/^\| <a id="(I\d+)"><\/a>\1 \|/gm), ([, name]) => name);
const isInvariant = (name: string): boolean => /^I\d+$/.test(name);
const judged = check([], OPTIONS)
  .map(({ invariant }) => invariant)
  .filter(isInvariant);

test("the protocol states each invariant that a checker judges", (t) => {
  t.true(judged.length > 80);
  t.deepEqual(missingFrom(stated, judged), []);
});

test("reports have a title for exactly the invariants that they judge", (t) => {
  t.deepEqual(Object.keys(meanings).filter(isInvariant).toSorted(), judged.toSorted());
});
