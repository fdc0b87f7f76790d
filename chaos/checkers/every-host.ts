/** I62: a service with `everyHost` never has two processes on one agent, and in the end has one on each. */
import type { Evidence } from "./evidence.ts";
import { Tally, type Verdict } from "./verdict.ts";

/** Tested: starts, and agents at the end. */
export function everyHost(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I62");
  for (const { history, from } of evidence.branches) {
    const processes = history.of("everyHostProcess");
    for (const process of processes.filter(({ t }) => t >= from)) {
      tally.tested();
      const { task, agent } = process.value;
      const others = processes.filter((other) => other !== process && other.value.agent === agent);
      const running = others.filter((other) => other.t <= process.t && process.t < (other.value.endedAt ?? Infinity));
      if (running.length > 0) tally.violated(`${task} started beside another instance on ${agent}`, process, ...running);
    }
  }
  const byAgent = Map.groupBy(evidence.of("everyHostProcess"), ({ value }) => value.agent);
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
