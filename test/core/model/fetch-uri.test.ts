import test from "ava";
import { readUri, type FetchPlan } from "../../../src/core/model/fetch-uri.ts";
import type { CommandInfo_URI } from "../../../src/wire/gen/mesos/v1/mesos.ts";

const source = (value: string, home?: string): FetchPlan["source"] => readUri({ value }, home).source;
const name = (value: string, outputFile?: string): string => readUri({ value, outputFile }, undefined).name;
const archive = (uri: CommandInfo_URI): FetchPlan["archive"] => readUri(uri, undefined).archive;

test("a URI is classified as local, remote or Hadoop in all its spellings", (t) => {
  for (const value of ["/a/b c", "file:///a/b c", "file://localhost/a/b c", "file:/a/b c", " /a/b c "])
    t.deepEqual(source(value), { kind: "local", path: "/a/b c" });
  t.deepEqual(source("b", "/home"), { kind: "local", path: "/home/b" });
  t.deepEqual(source("HTTPS://h/a b"), { kind: "remote", url: "HTTPS://h/a%20b" });
  t.deepEqual(source(" hdfs://h/a"), { kind: "hadoop", uri: "hdfs://h/a" });
});

test("a file is named after the last segment of its URI, as in Mesos, unless output_file is set", (t) => {
  t.is(name("http://h/a/b.tgz?x=1"), "b.tgz?x=1");
  t.is(name("/a/b"), "b");
  t.is(name("http://h", "c"), "c");
  t.is(name("http://h/a", "./x//y"), "x/y");
});

test("the name in a URI's path becomes a link, or the file name if the name that Mesos would use is invalid", (t) => {
  const names = (value: string): unknown[] => [name(value), readUri({ value }, undefined).link];
  t.deepEqual(names("http://h/a%20b?x=1#y"), ["a%20b?x=1#y", "a b"]);
  t.deepEqual(names("http://h/o/..%2F..%2Fa"), ["..%2F..%2Fa", "a"]);
  t.deepEqual(names(`http://h/a?${"x".repeat(300)}`), ["a", undefined]);
  t.deepEqual(names("http://h/a?x=/"), ["a", undefined]);
  for (const odd of ["%2E%2E", "a%00", "100%"]) t.deepEqual(names(`http://h/${odd}`), [odd, undefined]);
  t.deepEqual(names("http://h/stdout?x"), ["stdout?x", undefined]);
  t.deepEqual(names("/a%20b?c"), ["a%20b?c", undefined]);
});

test("an archive is recognized by the name in its URI or by its output_file, with and without the cache", (t) => {
  for (const end of ["tar", "tgz", "tar.gz", "tbz2", "tar.bz2", "txz", "tar.xz", "tar.zst"]) t.is(archive({ value: `/a.${end}` }), "tar", end);
  t.is(archive({ value: "/a.zip" }), "zip");
  t.is(archive({ value: "/a.gz" }), "gz");
  for (const end of ["jar", "xz", "tar.gz?x", "TAR"]) t.is(archive({ value: `/a.${end}` }), undefined, end);
  t.is(archive({ value: "/a.tar", extract: false }), undefined);
  t.is(archive({ value: "/a.tar", executable: true }), undefined);
  for (const cache of [false, true]) {
    t.is(archive({ value: "/a", outputFile: "a.tar", cache }), "tar");
    t.is(archive({ value: "/a.tar", outputFile: "a", cache }), "tar");
    t.is(archive({ value: "/a.zip", outputFile: "a.tar", cache }), "zip");
    t.is(archive({ value: "/a.gz", outputFile: "a.tar.gz", cache }), "tar");
    t.is(archive({ value: "http://h/get?file=a.zip", cache }), "zip");
    t.is(archive({ value: "hdfs://h/a.zip#b", cache }), "zip");
  }
});

test("an invalid URI is rejected with the reason and a remedy", (t) => {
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
