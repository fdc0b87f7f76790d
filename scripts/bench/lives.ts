/** Measures the cost of a short task from launch to removal: at full rate, at an everyday rate, and with real processes. */
import type { Benchmark } from "./kit/benchmark.ts";
import { conditionsOf, costs, EVERYDAY, type Kind, measureRate, REAL_PROCESSES, WHOLE_LIFE } from "./kit/launch-rate.ts";

export const lives: Benchmark = benchmarkOf("lives", WHOLE_LIFE, ["launches_full_life_per_s", "full_life_cost_us"]);
export const everyday: Benchmark = benchmarkOf("everyday", EVERYDAY, ["everyday_lives_per_s", "everyday_cost_us"]);
export const processes: Benchmark = benchmarkOf("processes", REAL_PROCESSES, ["process_lives_per_s", "process_cost_us"]);

function benchmarkOf(name: string, kind: Kind, [rateKey, costKey]: readonly [string, string]): Benchmark {
  return async (context) => {
    const rate = await measureRate(context, kind);
    const { perSecond, series, cost } = rate;
    return {
      report: { [rateKey]: perSecond, [costKey]: cost },
      figures: {
        "tasks a second": perSecond,
        "masters and etcd, µs a task": cost["leader"]! + cost["standbys"]! + cost["etcd"]!,
        "etcd transactions for 1,000 tasks": Math.round(rate.transactions * 1_000),
        ...(kind.startMs === undefined && { "agents and the rest of the machine, µs a task": cost["agents"]! + cost["rest"]! }),
      },
      lines: [
        { name: `${name}: run, end, acknowledged, forgotten`, value: `${perSecond}/s`, samples: series.length },
        { name: "  each second", value: series.join(" ") },
        { name: "  processor time for one task, µs", value: costs(rate) },
        { name: "  etcd transactions for one task", value: rate.transactions.toFixed(3) },
      ],
      conditions: [`${name}: ${conditionsOf(kind)}`],
    };
  };
}
