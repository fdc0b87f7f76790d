import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { root } from "../../../../../../scripts/install/tools.ts";
import { CASES, decide } from "../../../../../../src/frameworks/services/machine/volumes/inventory/decision.ts";

const set = (token, role, generation, more = {}) => ({ token, state: { role, generation }, snapshots: [`${generation}-10`], ...more });
const SILENT = { hasListed: false, isAway: true };
const HUNG = { hasListed: false };
const GONE = { ...SILENT, isGone: true };
const LATER = { lineage: "later", generation: 5 };

/** The backup names generation 1 on h1, and a copy on h2. By default both have listed just that. */
function factsWith({ h1, h2, record, ...others }) {
  const agents = Object.entries({ h1, h2 }).map(([agentId, facts]) => ({ agentId, isNamed: true, hasListed: true, ...facts }));
  const sets = [set("a", "writer", 1), set("b", "copy", 1)];
  return { record: { token: "a", generation: 1, agent: agents[0], ...record }, sets, agents, isServing: true, areAgentsKnown: true, ...others };
}

/** For each row of the table: the expected outcome or reason to wait, and examples. */
const EXAMPLES = [
  ["lookup", { isLookingUp: true, otherLineage: LATER }],
  ["inProgress", { isServing: false }, { sets: [set("a", "writer", 1, { isChanging: true })] }],
  ["switchLineage", { otherLineage: LATER }, { otherLineage: LATER, h2: SILENT }],
  [
    "confirm",
    {},
    { h1: SILENT, sets: [set("b", "copy", 1)] },
    { otherLineage: LATER, record: { isChosen: true } },
    { otherLineage: { ...LATER, generation: 1 } },
    { h2: GONE, sets: [set("a", "writer", 1, { writer: { isRunning: true } })] },
  ],
  ["adopt", { sets: [set("a", "writer", 1), set("b", "writer", 2)] }, { sets: [set("b", "copy", 2, { isHandedOver: true })] }],
  ["accept", { h2: GONE, record: { acceptedData: "1-10" } }],
  ["inProgress", { areAgentsKnown: false }, { h2: { hasListed: false, isAboutToAnswer: true } }],
  [
    "silentHosts",
    { h2: SILENT },
    { h2: HUNG, record: { acceptedData: "1-10" } },
    { h2: SILENT, record: { acceptedData: "1-10" } },
    { h1: SILENT, sets: [set("b", "writer", 2)] },
  ],
  ["goneHosts", { h2: GONE }, { h2: GONE, record: { acceptedData: "2-10" } }],
  ["noWriter", { sets: [set("a", "writer", 1), set("b", "copy", 2)] }, { sets: [set("a", "sealed", 1)] }],
];

for (const [row, { when, decision }] of CASES.entries()) {
  test(`21.7 ${when}: ${decision.kind}`, (t) => {
    const [expected, ...examples] = EXAMPLES[row];
    t.is(decision.reason ?? decision.kind, expected);
    for (const example of examples) t.is(decide(factsWith(example)), decision, JSON.stringify(example));
  });
}

test("21.7 the rule prints the table of the code", (t) => {
  const outcomes = {
    wait: "waits",
    switchLineage: "returns to that lineage, and decides again",
    confirm: "keeps its record",
    adopt: "continues on that set",
    accept: "continues with the newest data in contact",
  };
  const rows = CASES.map(({ when, decision }) => `| ${when} | ${outcomes[decision.kind]} |`);
  const page = readFileSync(join(root, "docs/protocol/copies.md"), "utf8");
  t.deepEqual(/^\| case \| the index \|.*?(?=\n\n)/ms.exec(page)[0].split("\n").slice(2), rows);
});
