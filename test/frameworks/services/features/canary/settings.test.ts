/** Slips in the field `canary` that YAML accepts. */
import test from "ava";
import { parseDocument } from "../../../../../src/frameworks/common/documents/parse.ts";
import { readDefinitions } from "../../../../../src/frameworks/services/definitions/read-definitions.ts";

const remediesFor = (canary) => readDefinitions(parseDocument(`id: web\ncmd: serve\ncanary: ${canary}\n`)).warnings.map(({ remedy }) => remedy);

test("a missing space, a decimal comma and a limit of 1 are accepted with a warning", (t) => {
  t.deepEqual(remediesFor("{ seconds:300 }"), ["Put a space after the colon."]);
  t.deepEqual(remediesFor("{ maxErrorRate: 0,05 }"), ["Write numbers without a comma, as in 0.05 or 1000."]);
  t.deepEqual(remediesFor("{ maxErrorRate: 1 }"), ["For 1 %, write 0.01."]);
  t.deepEqual(remediesFor("{ seconds: 300, maxErrorRate: 0.05, instances: null }"), []);
});
