/** I37 and I38, as clients of a framework's API see them: one instance in each term, and no confirmed change is lost. */
import type { Evidence } from "./evidence.ts";
import { Tally, type Verdict } from "./verdict.ts";

export function frameworkTerms(evidence: Evidence): readonly Verdict[] {
  return [terms(evidence), writes(evidence)];
}

/** Tested: takeovers. A restore sets the numbers of terms back. */
function terms(evidence: Evidence): Verdict {
  const tally = new Tally("I37");
  const restores = (time: number): number => evidence.of("restored").filter(({ t }) => t < time).length;
  for (const events of Map.groupBy(
    evidence.of("frameworkTerm"),
    ({ t, value }) => `${value.framework} ${value.generation ?? restores(t)}`,
  ).values()) {
    tally.tested(events.length - 1);
    for (const [term, same] of Map.groupBy(events, ({ value }) => value.term)) {
      if (same.length > 1) tally.violated(`${same.map(({ actor }) => actor).join(" and ")} were active in term ${term}`, ...same);
    }
  }
  for (const event of evidence.of("frameworkUnfenced")) {
    const { framework, term, call } = event.value;
    tally.violated(`a ${call} of ${framework} in term ${term} succeeded after a later term had begun`, event);
  }
  return tally.verdict();
}

/** Tested: confirmed changes, except those between a backup and its restore. */
function writes(evidence: Evidence): Verdict {
  const tally = new Tally("I38");
  for (const read of evidence.of("frameworkRead")) {
    const keys = new Set(read.value.keys);
    for (const write of evidence.historyAt(read.t).of("frameworkWrite")) {
      const { framework, key } = write.value;
      if (framework !== read.value.framework) continue;
      tally.tested();
      if (!keys.has(key)) tally.violated(`${write.actor} confirmed ${key}, which ${framework} no longer has`, write, read);
    }
  }
  return tally.verdict();
}
