/** The checks of `scripts/check` find what they should, and nothing in the source as it is. */
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import test from "ava";
import { orderFindings } from "../scripts/check/core-order.ts";
import { runtimeCycles } from "../scripts/check/cycles.ts";
import { layers } from "../scripts/check/layers.ts";
import { anchorsIn, deadEnds, linksIn, pathsIn, unlinkedIn } from "../scripts/check/pages.ts";
import { citedIn, readCitations, readRules, ruleText, rulesIn } from "../scripts/check/rules-cited.ts";
import { cruiseTree, filesIn, read } from "../scripts/check/source.ts";
import { codecImports, disabledTests, enumsIn, impurities, testTitles, unseededProperties } from "../scripts/check/tidy.ts";
import { root } from "../scripts/install/tools.ts";

test("layers: each layer comes after those it imports", (t) => {
  const above = new Set<string>();
  for (const { path, imports, types = [] } of layers) {
    for (const layer of [...imports, ...types]) t.true(above.has(layer), `${path} imports ${layer}, which is not above it`);
    above.add(path);
  }
});

test("titles of tests cite rules that exist", (t) => {
  const rules = readRules();
  t.true(rules.length > 80, `only ${rules.length} rules`);
  t.deepEqual(rules.filter((rule, i) => rules.indexOf(rule) !== i), []);
  const unknown = readCitations().filter(({ rule }) => !rules.includes(rule));
  t.deepEqual(unknown.map(({ rule, file, title }) => `${rule}: ${title} [${file}]`), []);
});

test("every rule is cited by the title of a test", (t) => {
  const cited = new Set(readCitations().map(({ rule }) => rule));
  t.deepEqual(readRules().filter((rule) => !cited.has(rule)), []);
});

test("pages name files and headings that exist", (t) => {
  const pages = ["README.md", "CHANGELOG.md", "ARCHITECTURE.md", "CONTRIBUTING.md", "SECURITY.md", ...["docs", "chaos"].flatMap((folder) => filesIn(folder, ".md"))];
  t.deepEqual(pages.flatMap((file) => deadEnds(root, file).map((target) => `${file}: ${target}`)), []);
});

test("CI runs the test command that the README names", (t) => {
  const command = /^(scripts\/\w+ --all) .*runs every test$/m.exec(read("README.md"))?.[1];
  t.regex(read(".ci/run"), new RegExp(`^stage tests ${command} --budget ".*" --allowed-skips .ci/allowed-skips --titles "\\$@"$`, "m"));
});

test("docs/protocol/README.md leads to the page of each rule", (t) => {
  const rows = [...read("docs/protocol/README.md").matchAll(/^\| \[.+?\]\((.+?)\) \|.+\| (.+) \|$/gm)];
  const listed = rows.flatMap(([, page, sections]) => {
    const numbers = sections!.split(/, | to /).map((number) => Number.parseInt(number));
    return rulesIn(read(`docs/protocol/${page}`)).filter((rule) => numbers.includes(Number.parseInt(rule)));
  });
  t.deepEqual(listed.toSorted(), readRules().toSorted());
});

test("the code map has a row for each layer", (t) => {
  const firstCells = [...read("docs/internals/code-map.md").matchAll(/^\| (`.*?) \|/gm)].flatMap(([, cell]) => [...cell!.matchAll(/`([^`]+)`/g)].map(([, name]) => name!));
  t.deepEqual(layers.filter(({ path }) => ![path, join(dirname(path), "*")].some((name) => firstCells.includes(name))), []);
});

// The checks themselves, on bad input.

/** File, what it imports, and the rule it breaks. */
const badImports: readonly (readonly [file: string, text: string, rule: string])[] = [
  ["src/util/base/a.ts", 'import "../../core/model/a.ts";', "layer util/base"],
  ["src/core/model/a.ts", 'import "../registry/a.ts";', "layer core/model"],
  ["src/core/registry/a.ts", 'import type { X } from "../master/a.ts"; export const y = (x: X) => x;', "layer core/registry"],
  ["src/core/master/a.ts", 'import "../agent/a.ts";', "layer core/master"],
  ["src/core/agent/a.ts", 'import type { X } from "../master/a.ts"; export const y = (x: X) => x;', "layer core/agent"],
  ["src/core/master/ports.ts", 'import "../interfaces/a.ts";', "layer core/master, types only"],
  ["src/core/pipeline.ts", 'import "./deadlines.ts";', "layer core/pipeline"],
  ["src/util/async/a.ts", 'import "../../telemetry/a.ts";', "layer util/async"],
  ["src/telemetry/a.ts", 'import "../wire/gen/a.ts";', "layer telemetry"],
  ["src/core/interfaces/values.ts", 'import "../../wire/gen/a.ts";', "layer core/interfaces, types only"],
  ["src/core/interfaces/gen.ts", 'import "../../wire/a.ts";', "layer core/interfaces"],
  ["src/master/etcd/a.ts", 'import "../../agent/checkpoint/a.ts";', "layer master/etcd"],
  ["src/agent/checkpoint/a.ts", 'import "../containers/a.ts";', "layer agent/checkpoint"],
  ["src/agent/containers/a.ts", 'import "../../core/agent/b.ts";', "layer agent/containers"],
  ["src/agent/agent.ts", 'import type { X } from "./copies/b.ts"; export type Y = X;', "agent-loop"],
  ["src/agent/outputs.ts", 'import "./health/b.ts";', "agent-loop"],
  ["src/api/a.ts", 'import "./grpc/a.ts";', "layer api"],
  ["src/api/grpc/a.ts", 'import "../../master/b.ts";', "layer api/grpc"],
  ["src/master/a.ts", 'import "./etcd/b.ts";', "layer master"],
  ["src/agent/a.ts", 'import "./containers/b.ts";', "layer agent"],
  ["src/sdk/a.ts", 'import "../api/b.ts";', "layer sdk"],
  ["src/cli/config/a.ts", 'import "../../master/b.ts";', "layer cli/config, types only"],
  ["src/frameworks/services/machine/a.ts", 'import type { X } from "../features/routes/a.ts"; export type Y = X;', "layer frameworks/services"],
  ["src/frameworks/services/features/routes/a.ts", 'import "../../assembly/a.ts";', "layer frameworks/services/features/routes"],
  ["src/frameworks/services/assembly/a.ts", 'import "../../../api/b.ts";', "layer frameworks/services/assembly"],
  ["src/somewhere/a.ts", 'import "../util/base/b.ts";', "known-layers"],
  ["src/master/stray.ts", 'import "../../test/a.ts";', "src-stands-alone"],
  ["src/master/client.ts", 'import "etcd3";', "only-in etcd-client"],
  ["src/api/client.ts", 'import { Server } from "@grpc/grpc-js"; export const s = Server;', "only-in grpc"],
  ["src/master/spans.ts", 'import { trace } from "@opentelemetry/api"; export const s = trace;', "only-in telemetry-sdk"],
  ["src/master/files.ts", 'import { readFile } from "node:fs/promises"; export const s = readFile;', "only-in files"],
  ["src/agent/spawn.ts", 'import { spawn } from "node:child_process"; export const s = spawn;', "only-in processes"],
  ["src/agent/containers/tool.ts", 'import { spawn } from "node:child_process"; export const s = spawn;', "only-in processes"],
  ["src/core/agent/os.ts", 'import { hostname } from "node:os"; export const s = hostname;', "pure"],
  ["src/api/grpc/none.ts", 'import "./nothing.ts";', "resolvable"],
  ["src/sdk/checks.ts", 'import "fast-check";', "declared-packages"],
];

test("the lint rejects what is not allowed, by the rule's name", async (t) => {
  const tree = plant([
    ...badImports,
    // What is imported above and not itself in the list.
    ...["util/base/b", "core/agent/b", "agent/containers/b", "wire/a", "wire/gen/a", "api/b", "master/b", "master/etcd/b", "core/deadlines", "core/interfaces/a"].map(
      (name) => [`src/${name}.ts`, "export type X = number;"] as const,
    ),
    ["src/agent/copies/b.ts", "export type X = number;"],
    ["src/agent/health/b.ts", "export {};"],
    ["test/a.ts", "export {};"],
  ]);
  t.teardown(() => rmSync(tree, { recursive: true }));
  const { summary } = await cruiseTree(tree);
  for (const [file, text, rule] of badImports) {
    const rules = summary.violations.filter(({ from }) => from === file).map((violation) => violation.rule.name);
    t.true(rules.includes(rule), `${file}: ${text} breaks [${rules.join(", ")}], not ${rule}`);
  }
});

test("the lint allows what the layers may do", async (t) => {
  const tree = plant([
    ["src/util/base/a.ts", "export type X = number;"],
    ["src/core/master/a.ts", 'import type { X } from "../interfaces/a.ts"; export const y = (x: X) => x;'],
    ["src/core/interfaces/a.ts", 'export type { X } from "../../util/base/a.ts";'],
    ["src/wire/a.ts", 'import "./gen/a.ts"; import "../util/base/a.ts";'],
    ["src/wire/gen/a.ts", "export {};"],
    ["src/master/etcd/a.ts", 'import "etcd3"; import "../../core/interfaces/a.ts";'],
    ["src/cli/a.ts", 'import "../master/etcd/a.ts"; import "node:fs";'],
    // Types may refer to each other.
    ["src/api/grpc/one.ts", 'import type { Two } from "./two.ts"; export type One = Two | 1;'],
    ["src/api/grpc/two.ts", 'import type { One } from "./one.ts"; export type Two = One | 2;'],
  ]);
  t.teardown(() => rmSync(tree, { recursive: true }));
  const { modules, summary } = await cruiseTree(tree);
  t.deepEqual(summary.violations, []);
  t.deepEqual(runtimeCycles(modules), []);
});

test("a folder of the services machine imports code only from lower folders, and an exception must be in use", async (t) => {
  const machine = "src/frameworks/services/machine";
  const tree = plant([
    [`${machine}/low/wrong.ts`, 'import "../high/a.ts";'],
    [`${machine}/low/listed.ts`, 'import "../high/a.ts";'],
    [`${machine}/low/types.ts`, 'import type { X } from "../high/a.ts"; export type Y = X;'],
    [`${machine}/high/a.ts`, 'import "../low/types.ts"; export type X = number;'],
    [`${machine}/new/a.ts`, "export {};"],
  ]);
  t.teardown(() => rmSync(tree, { recursive: true }));
  const findings = orderFindings((await cruiseTree(tree)).modules, ["low", "high"], { "low/listed.ts": ["high/a.ts", "high/gone.ts"] });
  t.deepEqual(findings.toSorted(), [
    "scripts/check/layers.ts: remove the exception that low/listed.ts imports high/gone.ts",
    `${machine}/low/wrong.ts: imports high/a.ts, which comes later in servicesCoreOrder of scripts/check/layers.ts`,
    `${machine}/new/a.ts: its folder is not in servicesCoreOrder of scripts/check/layers.ts`,
  ]);
});

test("no-cycles finds a cycle at run time, even if each of its imports is also in a cycle through types", async (t) => {
  const ring = { a: "b", b: "c", c: "a" };
  const tree = plant([
    ...Object.entries(ring).map(([name, next]) => [`src/api/${name}.ts`, `import type { All } from "./_state.ts"; import "./${next}.ts"; export type X = All;`] as const),
    ["src/api/_state.ts", ["a", "b", "c"].map((name) => `import type { X as ${name} } from "./${name}.ts";`).join("") + "export type All = [a, b, c];"],
    ["src/api/one.ts", 'import { two } from "./two.ts"; export const one = () => two;'],
    ["src/api/two.ts", 'import type { One } from "./one.ts"; export { one as two } from "./one.ts"; export type Two = One;'],
    ["src/api/eager.ts", 'import "./lazy.ts";'],
    ["src/api/lazy.ts", 'export const load = () => import("./eager.ts");'],
  ]);
  t.teardown(() => rmSync(tree, { recursive: true }));
  const cycles = runtimeCycles((await cruiseTree(tree)).modules).map((cycle) => cycle.map((file) => basename(file, ".ts")).join(" "));
  t.deepEqual(cycles, ["a b c a", "one two one"]);
});

for (const [text, what] of [
  ["export async function f() {}", "async"],
  ["export const f = async () => {};", "async"],
  ["await f();", "await"],
  ["for await (const x of y) x();", "await"],
  ["new Promise(() => {});", "Promise"],
  ["let x: Promise<void>;", "Promise"],
  ["Date.now();", "Date"],
  ["new Date();", "Date"],
  ["Math.random();", "Math.random"],
  ["const { random } = Math;", undefined],
  ["setTimeout(f, 1);", "setTimeout"],
  ["globalThis.f();", "globalThis"],
  ["process.env.X;", "process"],
  ["crypto.randomUUID();", "crypto"],
  ["performance.now();", "performance"],
  ['import { x } from "node:os";', "import of node:os"],
  ['import x from "long";', "import of long"],
  ['export * from "long";', "import of long"],
  ['import("./x.ts");', "import()"],
  ["a.localeCompare(b);", "localeCompare"],
  ['import { x } from "./x.ts"; clock.Date; const y = { process: 1 };', undefined],
  ["// async, Date and Promise are only talked about", undefined],
] as const) {
  test(`purity: ${text}`, (t) => {
    t.is(impurities("a.ts", text)[0], what === undefined ? undefined : `1: ${what}`);
  });
}

test("codecs of generated code are told from its types and enums", (t) => {
  const generated = "export const Color = { RED: 0, BLUE: -1 } as const; export const Message = { encode() {} }; export interface Other {}";
  const enums = enumsIn("src/wire/gen/x.ts", generated);
  t.deepEqual([...enums], ["Color"]);
  const found = (text: string) => codecImports("src/core/master/a.ts", text, () => enums);
  t.deepEqual(found('import { Color as Paint, type Message, type Other } from "../../wire/gen/x.ts";'), []);
  t.deepEqual(found('import type { Message } from "../../wire/gen/x.ts";'), []);
  t.deepEqual(found('import { Color, Message } from "../../wire/gen/x.ts";'), ["1: Message is no enum"]);
  t.deepEqual(found('import * as x from "../../wire/gen/x.ts";'), ["1: import of all of src/wire/gen/x.ts"]);
  t.deepEqual(found('import { Message } from "../../base/x.ts";'), []);
});

test("switched-off tests are found", (t) => {
  const text = 'test.only("a", f);\ntest.serial.skip("b", f); test("test.skip()", f); other.only();\nconst off = test.skip;';
  t.deepEqual(disabledTests("a.ts", text), ["1: test.only", "2: test.skip", "3: test.skip"]);
  const conditions = 'test.skipIf(true)("a", f); test.serial.skipIf(Disk.missing)("b", f); test.skipIf(!Disk.missing)("c", f); test.runIf(Disk.x)("d", f);';
  t.deepEqual(disabledTests("a.ts", conditions), ["1: test.skipIf", "1: test.skipIf", "1: test.runIf"]);
});

test("property tests without a seed or an await are found", (t) => {
  const found = (text: string) => unseededProperties("a.ts", `import * as fc from "fast-check"; ${text}`);
  t.deepEqual(found("await fc.assert(p, runs(5)); await fc.assert(p, { ...runs(5), verbose: true }); fc.sample(a, { numRuns: 5, seed: 1 });"), []);
  t.deepEqual(found("await fc.assert(fc.property(a, f));"), ["1: fc.assert has no seed; pass runs(n)"]);
  t.deepEqual(found("await t.notThrowsAsync(fc.assert(p, runs(5)));"), []);
  t.deepEqual(found("t.notThrows(() => fc.assert(p, runs(5)));"), ["1: await fc.assert, or the test ends first"]);
  t.deepEqual(found("fc.sample(a, 5);"), ["1: fc.sample has no seed; pass runs(n)"]);
  t.deepEqual(unseededProperties("a.ts", 'import { assert } from "fast-check"; assert(p);'), ['1: import fast-check with "* as fc"']);
});

test("rules and what cites them are told from other numbers", (t) => {
  t.deepEqual(rulesIn('<a id="1.1"></a>**One (1.1).**\n\nAs in **Two (1.2).**\n<a id="10.12"></a>**Three (10.12).** Four.'), ["1.1", "10.12"]);
  t.deepEqual(citedIn("3.4: sent again (9.1, 12.2)"), ["3.4", "9.1", "12.2"]);
  t.deepEqual(citedIn("Mesos 4.2 and 6.1: 127.0.0.1, cpus:0.5, Node 22.15, 1.5 MiB, 2.5-3"), []);
  t.deepEqual(testTitles("a.ts", 'test("6.1: a", f); test.serial(`${x} is 7.4`, f); t.is("8.1", y); test.skipIf(D.x)("2.1", f);'), ["6.1: a", "… is 7.4", "2.1"]);
});

test("a rule is shown whole, and an invariant", (t) => {
  const page = [
    '<a id="1.1"></a>**One (1.1).** Two ([2.1]).\n\n| a | b |\n\n<a id="1.2"></a>**Three (1.2).** Four.\n\n## 2',
    '<a id="2.1"></a>**Five (2.1).** Six.\n\n| <a id="I1"></a>I1 | Seven. |\n| <a id="I10"></a>I10 | Eight. |\n\n[2.1]: #2.1',
  ].join("\n");
  t.is(ruleText(page, "1.1"), "**One (1.1).** Two (2.1).\n\n| a | b |");
  t.is(ruleText(page, "1.2"), "**Three (1.2).** Four.");
  t.is(ruleText(page, "I1"), "I1 | Seven. |");
  t.is(ruleText(page, "1.3"), undefined);
});

test("links, anchors and paths of a page are found, and those that lead nowhere", (t) => {
  const page = "# Where is …?\n[1.1], [1.2]\n[1.1]: d.md#1.1\n[a](b.md#c) [d](https://e.org) `[no](link)` <a id=\"6.2\"></a>\n```\n# no heading\n```\n`src/x.ts`, `x.ts`";
  t.deepEqual(linksIn(page), ["d.md#1.1", "b.md#c"]);
  t.deepEqual(unlinkedIn(page), ["[1.2]"]);
  t.deepEqual(anchorsIn(page), ["where-is-", "6.2"]);
  t.deepEqual(pathsIn(page), ["src/x.ts"]);
  const tree = plant([["docs/a.md", "[](b.md) [](b.md#one) [](b.md#two) [](none.md) [](#three) `docs/b.md` `docs/none.md`"], ["docs/b.md", "## One"]]);
  t.teardown(() => rmSync(tree, { recursive: true }));
  t.deepEqual(deadEnds(tree, "docs/a.md"), ["b.md#two", "none.md", "#three", "docs/none.md"]);
});

/** A throw-away project of these files. */
function plant(files: readonly (readonly [file: string, text: string, ...rest: readonly string[]])[]): string {
  const tree = mkdtempSync(join(tmpdir(), "mesarch-tidy-"));
  symlinkSync(join(root, "node_modules"), join(tree, "node_modules"));
  copyFileSync(join(root, "package.json"), join(tree, "package.json"));
  for (const [file, text] of files) {
    mkdirSync(join(tree, dirname(file)), { recursive: true });
    writeFileSync(join(tree, file), `${text}\n`);
  }
  return tree;
}
