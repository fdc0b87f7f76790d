/** I62: a service with `everyHost` never has two processes on one agent, and in the end has one on each. */
import type { Evidence } from "./evidence.ts";
import { Tally, type Verdict } from "./verdict.ts";

/** Tested: starts, and agents at the end. */
export function everyHost(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I62");
  const byAgent = Map.groupBy(evidence.of("everyHostProcess"), ({ value }) => value.agent);
  // An instance that the backup does not know may still be stopping when its replacement starts.
  const restoredAt = evidence.of("restored")[0]?.t ?? Infinity;
  for (const [agent, processes] of byAgent) {
    for (const process of processes.filter(({ t }) => t < restoredAt)) {
      tally.tested();
      const running = processes.filter((other) => other !== process && other.t <= process.t && process.t < (other.value.endedAt ?? Infinity));
      if (running.length > 0) tally.violated(`${process.value.task} started beside another instance on ${agent}`, process, ...running);
    }
  }
  for (const wanted of evidence.of("everyHostWanted")) {
    for (const agent of wanted.value.agents) {
      tally.tested();
      const running = (byAgent.get(agent) ?? []).filter(({ value }) => value.endedAt === undefined);
      const releases = running.map(({ value }) => value.release).join(" and ") || "nothing";
      if (releases !== wanted.value.release)
        tally.violated(`${agent} runs ${releases} instead of release ${wanted.value.release}`, wanted, ...running);
    }
  }
  return [tally.verdict()];
}
