import test from "ava";
import { DocumentError, type DocumentNode } from "../../../src/frameworks/common/documents/document.ts";
import { Field } from "../../../src/frameworks/common/documents/field.ts";
import { parseDocument, parseDocumentInSteps } from "../../../src/frameworks/common/documents/parse.ts";

function plain(node: DocumentNode): unknown {
  if (node.kind === "object") return Object.fromEntries(Array.from(node.entries, ([key, { value }]) => [key, plain(value)]));
  return node.kind === "list" ? node.items.map(plain) : node.value;
}

const JSON_TEXT = '{\n\t"name": "caf\u00e9",\n\t"sizes": [1, 2.0]\n}\n';
const forms: Readonly<Record<string, string | Uint8Array>> = {
  JSON: JSON_TEXT,
  "JSON with a byte order mark and CRLF": Buffer.from(`\ufeff${JSON_TEXT.replaceAll("\n", "\r\n")}`),
  "JSON in UTF-16": Buffer.from(`\ufeff${JSON_TEXT}`, "utf16le"),
  "JSON with comments and trailing commas": '// header\n{"name": "caf\\u00e9", /* two */ "sizes": [1, 2,],}',
  YAML: "---\n# header\nname: caf\u00e9\nsizes:\n  - 1\n  - 2\n...\n",
  "YAML in flow style": "{name: caf\u00e9, sizes: [1, 2]}",
  "YAML that begins like JSON": '{"sizes": [1, 2], # two\n name: caf\u00e9}',
  "YAML with a merge key": "<<: &defaults { name: other, sizes: [1, 2] }\nname: caf\u00e9\n",
};
for (const [name, content] of Object.entries(forms)) {
  test(`${name} is read`, (t) => t.deepEqual(plain(parseDocument(content)), { name: "caf\u00e9", sizes: [1, 2] }));
}

test("several YAML documents are a list", (t) => t.deepEqual(plain(parseDocument("a: 1\n---\na: 2\n---\n")), [{ a: 1 }, { a: 2 }]));

const bomb = Array.from({ length: 30 }, (_, level) => `a${level + 1}: &a${level + 1} [*a${level}, *a${level}]`).join("\n");
const errors: [name: string, content: string | Uint8Array, message: RegExp, remedy: RegExp][] = [
  ["a missing comma", '{\n "a": 1\n "b": 2}', /^line 3, column 2: invalid JSON: expected a comma$/, /Correct the syntax/],
  ["a missing value in JSON", '{"instances": , "a": 1}', /invalid JSON/, /Correct the syntax/],
  ["a placeholder in JSON", '{"instances": ${COUNT}}', /^line 1, column 15/, /placeholder/],
  ["a placeholder in YAML", "instances: {{ count }}", /^line 1, column 12/, /placeholder/],
  ["typographic quotes", "{\u201cid\u201d: 1}", /^line 1, column 2/, /double quotes/],
  ["a repeated JSON key", '{"a": 1,\n"a": 2}', /^line 2, column 1: a: appears twice in one object, first in line 1$/, /Remove/],
  ["a repeated YAML key", "a: 1\na: 2", /^line 2, column 1: a: appears twice/, /Remove/],
  ["a tab in YAML's indentation", "a:\n\tb: 1", /^line 2, column 1: invalid YAML/, /indentation/],
  ["an unknown YAML tag", "a: !secret b", /^line 1, column 4: invalid YAML/, /syntax/],
  ["an unquoted *", "roles: [*all]", /unknown alias/, /quotes/],
  ["an empty file", "# nothing\n", /empty/, /Check/],
  ["Latin-1", Buffer.from("a: 1\nb: caf\u00e9", "latin1"), /line 2/, /UTF-8/],
  ["deep JSON", "[".repeat(100_000), /40 levels/, /Split/],
  ["deep YAML", `a: ${"[".repeat(50_000)}`, /^line 1/, /./],
  ["aliases that expand exponentially", `a0: &a0 x\n${bomb}`, /100000 values/, /Split/],
  ["aliases of a long string", `a: &a ${"x".repeat(60_000)}\nb: [${"*a, ".repeat(100)}]`, /100000 values/, /Split/],
  ["a Markdown code block", "```yaml\na: 1\n```", /Markdown/, /Remove/],
  ["a non-breaking space", "a:\u00a01\nb: 2", /^line 1/, /non-breaking space/],
  ["a large file", " ".repeat(2 ** 20 + 1), /larger than 1024 KiB/, /Split/],
];
for (const [name, content, message, remedy] of errors) {
  test(`${name} is refused with a remedy`, (t) =>
    t.regex(t.throws(() => parseDocument(content), { instanceOf: DocumentError, message }).remedy!, remedy));
}

test("a YAML value that is read as a string keeps its spelling", (t) => {
  const values = new Field(parseDocument("- 1.10\n- 0755\n- 1e3\n- True\n- 12345678901234567890")).list(10).map((field) => field.string());
  t.deepEqual(values, ["1.10", "0755", "1e3", "True", "12345678901234567890"]);
});

test("a field that is not read gives a warning with its position and the nearest name", (t) => {
  const root = new Field(parseDocument("outer:\n  instnces: 2\n  empty: null"));
  root.object((fields) => fields.require("outer").object((inner) => inner.get("instances")));
  const warning = {
    field: "outer.instnces",
    position: { line: 2, column: 3 },
    message: "is unknown and has no effect",
    isMistake: true,
    remedy: "Did you mean instances?",
  };
  t.deepEqual(root.warnings, [warning]);
});

test("JSON is parsed in steps, so that a large document does not block the event loop", (t) => {
  const apps = Array.from({ length: 500 }, (_, index) => ({ id: `s${index}` }));
  t.true([...parseDocumentInSteps(JSON.stringify({ apps }))].length >= apps.length);
});
