/** I36: a task cannot use more than its allocated resources. */
import type { Evidence } from "./evidence.ts";
import { Tally, type Verdict } from "./verdict.ts";

/** Tests the tasks that try to allocate far more memory than their limit. */
export function limits(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I36");
  tally.tested(evidence.of("witnessStorm").length);
  for (const event of evidence.of("witnessTook")) tally.violated(`${event.value.task} got far more memory than it was given`, event);
  return [tally.verdict()];
}
