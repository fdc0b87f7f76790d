/** Measures the overhead of TLS and authentication on the leader's peak launch throughput and on failover time. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Benchmark } from "./kit/benchmark.ts";
import { makeIdentities } from "./kit/identities.ts";
import { type Kind, LAUNCH_ONLY, measureRate, rateConditions, WHOLE_LIFE } from "./kit/launch-rate.ts";
import { summarize } from "./kit/samples.ts";
import { formatComparison, alternateRuns, sideBySide } from "./kit/side-by-side.ts";
import { crashed, openScene, repeat } from "./kit/takeovers.ts";

const CRASHES = 10;

export const security: Benchmark = async (context) => {
  const { rounds = 1 } = context;
  const identities = await mkdtemp(join(tmpdir(), "mesarch-bench-identities-"));
  try {
    await makeIdentities(identities);
    const measure = (what: "launches" | "lives", kind: Kind): ReturnType<typeof sideBySide> =>
      sideBySide({ name: "TLS and certificates", key: "security", rounds, what }, (side) =>
        measureRate(side === "on" ? { ...context, identities } : context, { ...kind, name: `${kind.name}, TLS ${side}` }),
      );
    const launches = await measure("launches", LAUNCH_ONLY);
    const lives = await measure("lives", WHOLE_LIFE);
    const crashes = await alternateRuns(rounds, async (side) => {
      await using scene = await openScene(side === "on" ? { ...context, identities } : context);
      return await repeat({ ...context, rounds: CRASHES }, CRASHES, () => crashed(scene));
    });
    const typical = (side: "off" | "on"): number => summarize(crashes[side].flat().map(({ running }) => running)).p50;
    const failover = { off: typical("off"), on: typical("on") };
    return {
      report: { ...launches.report, ...lives.report, security_crash_failover_ms: failover },
      lines: [
        ...launches.lines,
        ...lives.lines,
        { name: "  SIGKILL until a new task runs, p50 ms", value: formatComparison(failover), samples: crashes.on.flat().length },
      ],
      conditions: [`security: ${rateConditions}; ${CRASHES} crashes; off, on, on, off in each round; etcd without TLS`],
    };
  } finally {
    await rm(identities, { recursive: true, force: true });
  }
};
