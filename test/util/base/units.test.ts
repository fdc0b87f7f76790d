import test from "ava";
import { editDistance, nearest } from "../../../src/util/base/suggest.ts";
import { formatBytes, formatDuration, parseBytes, parseCores, parseDuration, parseMebibytes } from "../../../src/util/base/units.ts";

for (const [text, ms] of [
  ["500ms", 500],
  ["5s", 5_000],
  ["5 secs", 5_000],
  ["1.5min", 90_000],
  ["10mins", 600_000],
  ["2h", 7_200_000],
  ["1day", 86_400_000],
  ["1weeks", 604_800_000],
  // As systemd, Go, Mesos and mesarch status write it.
  ["1m30s", 90_000],
  ["1min 30s", 90_000],
  ["1h0m0.5s", 3_600_500],
  ["6d4h", 532_800_000],
  ["1.20s", 1_200],
  ["250µs", 0.25],
  ["2hrs", 7_200_000],
  ["0", 0],
  ["1m30", undefined],
  ["5", undefined],
  ["-5s", undefined],
  ["s", undefined],
  ["5 parsecs", undefined],
] as const) {
  test(`duration ${text}`, (t) => t.is(parseDuration(text), ms));
}

for (const [text, size] of [
  ["10MiB", 10_485_760],
  ["1.5GiB", 1_610_612_736],
  ["500kB", 500_000],
  ["1 kib", 1_024],
  // As docker and systemd, Kubernetes, and bytes as all of them.
  ["100M", 104_857_600],
  ["512k", 524_288],
  ["8Gi", 8_589_934_592],
  ["8GB", 8_000_000_000],
  ["79.7MiB", 83_571_507],
  ["10", 10],
  ["0", 0],
  ["1.5", undefined],
  ["10 Mb/s", undefined],
] as const) {
  test(`size ${text}`, (t) => t.is(parseBytes(text), size));
}

test("cores and memory with their units, or as plain numbers", (t) => {
  t.deepEqual(["0.5", "500m", "2", "", "many"].map(parseCores), [0.5, 0.5, 2, undefined, undefined]);
  t.deepEqual(["64", "64M", "1Gi", "64MB", "much"].map(parseMebibytes), [64, 64, 1_024, 61.035, undefined]);
});

test("what is written can be read, and is short", (t) => {
  for (const ms of [0, 1, 1_500, 60_000, 90_000, 604_800_000]) t.is(parseDuration(formatDuration(ms)), ms);
  for (const size of [0, 1, 1_024, 1_500, 10_485_760]) t.is(parseBytes(formatBytes(size)), size);
  t.is(formatDuration(600_000), "10min");
  t.is(formatDuration(1_209_600_000), "2weeks");
  t.is(formatBytes(10_485_760), "10MiB");
});

test("the nearest word, if it is near", (t) => {
  t.is(editDistance("stauts", "status"), 1);
  t.is(editDistance("", "abc"), 3);
  t.is(nearest("lsit", ["list", "last"]), "list");
  t.is(nearest("xyzzy", ["list", "status"]), undefined);
});
