/** I91: a clone is refused and listed, and an original is never refused as a duplicate (8.6, 8.22). */
import type { Evidence } from "./evidence.ts";
import { Tally, type Verdict } from "./verdict.ts";

/** Tested: verdicts on clones. */
export function clones(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I91");
  for (const event of evidence.of("cloneJudged")) {
    const { agent, outcome, isListed } = event.value;
    tally.tested();
    if (outcome === "admitted") tally.violated(`a clone has replaced ${agent}`, event);
    else if (!isListed) tally.violated(`a clone of ${agent} was refused, but is not listed`, event);
  }
  for (const event of evidence.of("agentTakenForClone")) tally.violated(`${event.value.agent} was refused as a duplicate`, event);
  return [tally.verdict()];
}
