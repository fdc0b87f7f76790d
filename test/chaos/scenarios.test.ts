import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { citedIn, readRules } from "../../scripts/check/rules-cited.ts";
import { root } from "../../scripts/install/tools.ts";

const SCENARIO_COUNT = 40;

test("the failure scenarios are numbered in order, and each names existing rules that prevent it", (t) => {
  const page = readFileSync(join(root, "docs/protocol/scenarios.md"), "utf8");
  const scenarios = page.split("\n\n").filter((paragraph) => paragraph.startsWith('<a id="P'));
  t.is(scenarios.length, SCENARIO_COUNT);
  const rules = readRules();
  for (const [index, scenario] of scenarios.entries()) {
    const name = `P${index + 1}`;
    t.true(scenario.startsWith(`<a id="${name}">`), `${name} is out of order`);
    const cited = citedIn(/Held by (.+)\.$/.exec(scenario.replaceAll("\n", " "))?.[1] ?? "");
    t.true(cited.length > 0, `${name} names no rule`);
    t.deepEqual(cited.filter((rule) => !rules.includes(rule)), [], name);
  }
});
