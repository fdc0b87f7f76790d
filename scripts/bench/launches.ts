/** Launches a second: accepted, committed by etcd, and received by a simulated agent. */
import type { Benchmark } from "./kit/benchmark.ts";
import { costs, LAUNCH_ONLY, measureRate, rateConditions } from "./kit/launch-rate.ts";

const GOAL = 5_000;

export const launches: Benchmark = async (context) => {
  const launched = await measureRate(context, LAUNCH_ONLY);
  return {
    report: {
      launches_per_s: launched.perSecond,
      launch_cost_us: launched.cost,
    },
    figures: { "launches a second": launched.perSecond },
    lines: [
      {
        name: "launches: accepted, committed, delivered",
        value: `${launched.perSecond}/s`,
        samples: launched.series.length,
        goal: `≥ ${GOAL}/s`,
        met: launched.perSecond >= GOAL,
      },
      { name: "  each second", value: launched.series.join(" ") },
      { name: "  processor time for one task, µs", value: costs(launched) },
    ],
    conditions: [`launches: ${rateConditions}`],
  };
};
