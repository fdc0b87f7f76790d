import test from "ava";
import { readUri, type Wanted } from "../../src/fetcher/uri.ts";
import type { CommandInfo_URI } from "../../src/wire/gen/mesos/v1/mesos.ts";

const source = (value: string, home?: string): Wanted["source"] => readUri({ value }, home).source;
const name = (value: string, outputFile?: string): string => readUri({ value, outputFile }, undefined).name;
const archive = (uri: CommandInfo_URI): Wanted["archive"] => readUri(uri, undefined).archive;

test("files of the host have many names", (t) => {
  for (const value of ["/a/b c", "file:///a/b c", "file://localhost/a/b c", "file:/a/b c", " /a/b c "])
    t.deepEqual(source(value), { kind: "local", path: "/a/b c" });
  t.deepEqual(source("b", "/home"), { kind: "local", path: "/home/b" });
  t.deepEqual(source("HTTPS://h/a b"), { kind: "remote", url: "HTTPS://h/a%20b" });
  t.deepEqual(source(" hdfs://h/a"), { kind: "hadoop", uri: "hdfs://h/a" });
});

test("a file is named like the last part of its URI, as Mesos has it, or as its output_file says", (t) => {
  t.is(name("http://h/a/b.tgz?x=1"), "b.tgz?x=1");
  t.is(name("/a/b"), "b");
  t.is(name("http://h", "c"), "c");
  t.is(name("http://h/a", "./x//y"), "x/y");
});

test("archives are known by the name of the file, and in the cache by that of the URI", (t) => {
  for (const end of ["tar", "tgz", "tar.gz", "tbz2", "tar.bz2", "txz", "tar.xz", "tar.zst"]) t.is(archive({ value: `/a.${end}` }), "tar", end);
  t.is(archive({ value: "/a.zip" }), "zip");
  t.is(archive({ value: "/a.gz" }), "gz");
  for (const end of ["jar", "xz", "tar.gz?x", "TAR"]) t.is(archive({ value: `/a.${end}` }), undefined, end);
  t.is(archive({ value: "/a.tar", extract: false }), undefined);
  t.is(archive({ value: "/a.tar", executable: true }), undefined);
  t.is(archive({ value: "/a", outputFile: "a.tar" }), "tar");
  t.is(archive({ value: "/a.tar", outputFile: "a" }), undefined);
  t.is(archive({ value: "/a.tar", outputFile: "a", cache: true }), "tar");
});

test("what cannot be fetched is refused with what to do", (t) => {
  for (const [uri, message, remedy] of [
    [{ value: "" }, /relative/, /absolute/],
    [{ value: "http://h" }, /end with a file name/, /output_file/],
    [{ value: "http://h/a/" }, /end with a file name/, /output_file/],
    [{ value: "/a/.." }, /end with a file name/, /output_file/],
    [{ value: `http://h/${"x".repeat(256)}` }, /longer than 255/, /output_file/],
    [{ value: "file://other/a" }, /another host/, /file:\/\/\/path/],
    [{ value: "a" }, /relative/, /absolute/],
    [{ value: "/a\nb" }, /characters/, undefined],
    [{ value: "/a", outputFile: "../a" }, /not a path in the sandbox/, /relative/],
    [{ value: "/a", outputFile: "/a" }, /not a path in the sandbox/, /relative/],
    [{ value: "/a", outputFile: "" }, /end with a file name/, /output_file/],
  ] as const) {
    const error = t.throws(() => readUri(uri, undefined), { code: "invalid", message }, JSON.stringify(uri)) as Error & { remedy?: string };
    if (remedy === undefined) t.is(error.remedy, undefined);
    else t.regex(error.remedy!, remedy);
  }
});
