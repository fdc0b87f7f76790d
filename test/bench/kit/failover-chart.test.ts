import test from "ava";
import { failoverChart, type Report } from "../../../scripts/bench/kit/failover-chart.ts";
import type { Machine } from "../../../scripts/bench/kit/machine.ts";

const machine = { cores: 2 } as Machine;

function run(agents: number): object {
  return { agents, crash_reported_ms: 120, kill_done_ms: 130, replacement_runs_ms: 140, confirmed_ms: agents };
}

const REPORT: Report = {
  machine,
  scale_10000: run(10_000),
  scale_100: run(100),
  scale: run(1_000),
  scale_other_load_percent: 1,
  scale_secured: run(5),
};

test("the chart's description has the times of each size of scale, in ascending order", (t) => {
  const description = /<desc>(.*)<\/desc>/.exec(failoverChart(REPORT))![1]!;
  const events = "a task's crash is reported after 0.12 s, a kill is done after 0.13 s, a replacement runs after 0.14 s";
  t.deepEqual(description.split(" With ").slice(1), [
    `100 agents, ${events}, all agents are confirmed after 0.1 s.`,
    `1,000 agents, ${events}, all agents are confirmed after 1 s.`,
    `10,000 agents, ${events}, all agents are confirmed after 10 s.`,
  ]);
});

test("equal factors are equal distances on both axes, and a point is on the grid line of its time", (t) => {
  const svg = failoverChart(REPORT);
  const captures = (pattern: RegExp): string[] => Array.from(svg.matchAll(pattern), (match) => match[1]!);
  t.deepEqual(captures(/"end">(.*?)</g), ["0.1 s", "0.3 s", "1 s", "3 s", "10 s", "30 s"]);
  t.deepEqual(captures(/y1="(\d+)"/g), ["316", "271", "222", "178", "129", "84"]);
  t.is(captures(/points="(.*?)"/g).at(-1), "72,316 271,222 470,129");
});

test("the labels of close curves keep their order and do not overlap", (t) => {
  const labels = Array.from(failoverChart(REPORT).matchAll(/y="(\d+)"><tspan.*?>(.*?)</g), ([, y, time]) => ({ y: Number(y), time }));
  t.is(labels.map(({ time }) => time).join(", "), "10 s, 0.14 s, 0.13 s, 0.12 s");
  for (const [index, { y }] of labels.slice(1).entries()) t.true(y - labels[index]!.y >= 16);
});

test("a report with one size, or with a size that lacks its times, has no chart", (t) => {
  t.throws(() => failoverChart({ machine, scale: run(100) }), { message: /two or more sizes/ });
  t.throws(() => failoverChart({ ...REPORT, scale: { agents: 50_000 } }), { message: /the part crash/ });
});

test("the chart of a secured cluster has only the sizes of scale-secured", (t) => {
  const svg = failoverChart({ ...REPORT, scale_secured_2: run(2) }, true);
  t.deepEqual(svg.match(/With [\d,]+ agents/g), ["With 2 agents", "With 5 agents"]);
  t.regex(svg, /agents with TLS/);
});
