import test from "ava";
import {
  formatAmount,
  formatDuration,
  formatEnum,
  formatMeasured,
  formatNumber,
  formatRelative,
  formatSize,
  formatTime,
  NONE,
} from "../../src/ui/format.ts";
import { links } from "../../src/ui/links.ts";

test("sizes use the largest binary unit, and memory is counted in mebibytes", (t) => {
  t.deepEqual([0, 1023, 1536, 150 * 2 ** 20, 2 ** 62].map(formatSize), ["0 B", "1023 B", "1.5 KiB", "150 MiB", "4096 PiB"]);
  t.deepEqual([formatAmount("mem", 2048), formatAmount("cpus", 0.1 + 0.2), formatAmount("cpus", 1200)], ["2 GiB", "0.3", "1,200"]);
});

test("a small weight or amount keeps its digits", (t) => {
  t.deepEqual([0.004, 0.005, 0.00025, 1234.567, 3 * 0.1].map(formatNumber), ["0.004", "0.005", "0.00025", "1,234.567", "0.3"]);
});

test("durations show their two largest units", (t) => {
  t.deepEqual([-5, 999, 59_000, 61_000, 3_600_000, 90_000_000].map(formatDuration), ["0s", "0s", "59s", "1m 1s", "1h", "1d 1h"]);
  t.deepEqual([0.4, 24.4, 999.6, 1_204].map(formatMeasured), ["0 ms", "24 ms", "1.00 s", "1.20 s"]);
});

test("a time near the present has no direction, and an invalid one is shown as absent", (t) => {
  t.deepEqual(
    [0, 299_500, 301_000, 600_000].map((at) => formatRelative(at, 300_000)),
    ["5m ago", "just now", "just now", "in 5m"],
  );
  t.is(formatTime(1e18), NONE);
});

test("names of enums become sentences", (t) => {
  t.is(formatEnum("TASK_GONE_BY_OPERATOR", "TASK_"), "Gone by operator");
});

test("an id cannot change the structure of a link", (t) => {
  t.is(links.agent("../a?b#c\ud800"), "/ui/agents/..%2Fa%3Fb%23c%EF%BF%BD");
  t.is(links.tasks({ role: "a&state=b" }), "/ui/tasks?role=a%26state%3Db");
});
