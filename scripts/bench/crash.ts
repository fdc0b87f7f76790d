/** SIGKILL of the leading master, until a new task accepted by the next one runs. */
import type { Benchmark } from "./kit/benchmark.ts";
import { summarize } from "./kit/samples.ts";
import { AGENTS, TASKS, breakdown, crashed, details, milliseconds, openScene, repeat } from "./kit/takeovers.ts";

const ROUNDS = 100;
const GOAL = { p50: 100, p99: 250 };

export const crash: Benchmark = async (context) => {
  await using scene = await openScene(context);
  const done = await repeat(context, ROUNDS, () => crashed(scene));
  const summary = summarize(done.map(({ running }) => running));
  return {
    report: { crash_failover_ms: summary, crash_rounds: details(done) },
    figures: { "until a new task runs, median ms": summary.p50 },
    lines: [
      {
        name: "crash: SIGKILL until a new task runs",
        value: milliseconds(done, "running"),
        samples: done.length,
        goal: `p50 ≤ ${GOAL.p50}, p99 ≤ ${GOAL.p99} ms`,
        met: summary.p50 <= GOAL.p50 && summary.p99 <= GOAL.p99,
      },
      ...breakdown(done),
    ],
    conditions: [`crash: ${done.length} rounds, ${AGENTS} agents in one process, ${TASKS} running tasks`],
  };
};
