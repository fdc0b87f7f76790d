/** Leadership passed on purpose, by SIGTERM and by an operator in turn, until a new task of the next leader runs. */
import type { Benchmark } from "./kit/benchmark.ts";
import { spread, summarize } from "./kit/samples.ts";
import { AGENTS, TASKS, breakdown, details, milliseconds, openScene, repeat, type Round, takeover, type Upset } from "./kit/takeovers.ts";

const ROUNDS = 100;
/** The rounds with calls, as a share of those without. */
const CALLING_SHARE = 0.25;
const GOAL_P50 = 50;

export const handover: Benchmark = async (context) => {
  await using scene = await openScene(context);
  const { cluster, prober } = scene;
  const upsets: readonly Upset[] = [
    { strike: (leader) => leader.child.kill("SIGTERM"), repair: (leader) => cluster.restart(leader) },
    { strike: () => cluster.operator.stepDown(), repair: async () => {} },
  ];
  let count = 0;
  const handOver = (): Promise<Round> => takeover(scene, upsets[count++ % upsets.length]!);
  // These rounds have the same load as those of `crash`, so that the two medians can be compared.
  const done = await repeat(context, ROUNDS, handOver);
  const rounds = upsets.length * Math.ceil((done.length * CALLING_SHARE) / upsets.length);
  const longest: number[] = [];
  const withCalls = await repeat({ ...context, rounds, progress: (text) => context.progress(`with calls  ${text}`) }, rounds, async () => {
    const stop = new AbortController();
    const calling = prober.callUntil(stop.signal);
    try {
      return await handOver();
    } finally {
      stop.abort();
      await calling;
      longest.push(prober.longestCallMs);
    }
  });
  const summary = summarize(done.map(({ running }) => running));
  const waits = summarize(longest);
  return {
    report: {
      handover_ms: summary,
      handover_longest_call_ms: waits,
      handover_failed_calls: prober.failedCalls,
      handover_rounds: details(done),
      handover_rounds_with_calls: details(withCalls),
    },
    figures: { "until a new task runs, median ms": summary.p50 },
    lines: [
      {
        name: "handover: order until a new task runs",
        value: milliseconds(done, "running"),
        samples: done.length,
        goal: `p50 ≤ ${GOAL_P50} ms`,
        met: summary.p50 <= GOAL_P50,
      },
      { name: "  order until it is accepted", value: milliseconds(done, "accepted") },
      ...breakdown(done),
      { name: "handover with calls: until a new task runs", value: milliseconds(withCalls, "running"), samples: withCalls.length },
      {
        name: "  failed calls of the framework",
        value: `${prober.failedCalls} of ${prober.calls}`,
        goal: "0",
        met: prober.failedCalls === 0,
      },
      { name: "  longest wait for an answer", value: spread(waits) },
    ],
    conditions: [
      `handover: ${done.length} rounds, SIGTERM and step-down in turn, ${AGENTS} agents in one process, ${TASKS} running tasks`,
      `handover with calls: ${withCalls.length} more rounds with a call of the framework every 10 ms`,
    ],
  };
};
