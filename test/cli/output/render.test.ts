import test from "ava";
import { parse } from "yaml";
import { printableLines } from "../../../src/util/base/printable.ts";
import { age, jsonLine, measured, measuredSize, renderDocument, renderList, table, type Kind } from "../../../src/cli/output/render.ts";

interface Row {
  readonly name: string;
  readonly count: number;
  readonly note?: string;
}

const kind: Kind<Row> = {
  name: "Row",
  columns: [
    { header: "NAME", value: (row) => row.name },
    { header: "COUNT", value: (row) => row.count, align: "right" },
    { header: "NOTE", value: (row) => row.note, wide: true },
  ],
};
const rows: Row[] = [{ name: "a", count: 5 }, { name: "long-name", count: 1_000, note: "x" }];

test("a table has aligned columns and no borders", (t) => {
  t.is(table(kind.columns, rows), "NAME       COUNT\na              5\nlong-name   1000\n");
  t.is(table(kind.columns, rows, true), "NAME       COUNT  NOTE\na              5  -\nlong-name   1000  x\n");
  t.is(table(kind.columns, []), "NAME  COUNT\n");
});

test("text from elsewhere cannot move the cursor", (t) => {
  t.is(table(kind.columns, [{ name: "a\u001b[2Jb\nc", count: 1 }]), "NAME      COUNT\na?[2Jb?c      1\n");
});

test("13.13 programs get back what people are not shown", async (t) => {
  const name = "a\u001b]0;x\u0007\u009b31m\u202eb\u2028c: #\u007f";
  t.regex(table(kind.columns, [{ name, count: 1 }]), /^a\?\]0;x\?\?31m\?b\?c: #\? +1$/m);
  const json = await renderDocument({ name }, "json");
  const yaml = await renderDocument({ name, [name]: ["x", name] }, "yaml");
  for (const text of [json, yaml, jsonLine({ name })]) t.is(printableLines(text), text);
  t.is((JSON.parse(json) as Row).name, name);
  t.is((JSON.parse(jsonLine({ name })) as Row).name, name);
  t.deepEqual(parse(yaml), { apiVersion: "mesarch/v1", name, [name]: ["x", name] });
});

test("a table may be as long as it likes", (t) => {
  t.is(table(kind.columns, Array.from({ length: 200_000 }, () => rows[0]!)).length, 200_001 * "NAME  COUNT\n".length);
});

test("a measured size is short, whatever it is", (t) => {
  t.deepEqual([0, 104_857.6, 83_571_507, 2 ** 30 * 1.25, 2 ** 33].map(measuredSize), ["0KiB", "102KiB", "79.7MiB", "1.3GiB", "8GiB"]);
});

test("machine formats carry their version and kind, and all fields", async (t) => {
  t.deepEqual(JSON.parse(await renderList(kind, rows, "json")), { apiVersion: "mesarch/v1", kind: "RowList", items: rows });
  t.is(await renderList(kind, [rows[0]!], "yaml"), "apiVersion: mesarch/v1\nkind: RowList\nitems:\n  - name: a\n    count: 5\n");
});

test("texts are texts for readers of YAML 1.1, too", async (t) => {
  const texts = ["yes", "No", "on", "y", "007", "1_000", "0x1F", "1:30", "2026-01-01", "1e3", "~", "null", "=", "<<", ""];
  const yaml = await renderDocument({ texts }, "yaml");
  for (const version of ["1.1", "1.2"] as const) t.deepEqual(parse(yaml, { version }).texts, texts, version);
  t.regex(yaml, /^ {2}- "="$/m);
});

test("bytes and large numbers have a form in JSON", async (t) => {
  const document = JSON.parse(await renderDocument({ kind: "X", uuid: Uint8Array.of(1, 2), end: 7n }, "json"));
  t.like(document, { uuid: "AQI=", end: 7 });
});

test("ages and measured times are short", (t) => {
  t.deepEqual([-5, 850, 12_000, 320_000, 11_400_000, 532_800_000, 86_400_000].map(age), ["0ms", "850ms", "12s", "5m20s", "3h10m", "6d4h", "1d"]);
  t.deepEqual([24.4, 1_204, -1, undefined].map(measured), ["24ms", "1.20s", undefined, undefined]);
});
