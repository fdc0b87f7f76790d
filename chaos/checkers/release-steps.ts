/** I58: a release step starts at most once for each attempt, and no instance starts before the step of its release has succeeded. */
import type { Evidence } from "./evidence.ts";
import { Tally, type Verdict } from "./verdict.ts";

/** Tested: starts of steps and instances. */
export function releaseSteps(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I58");
  const processes = evidence.of("releaseProcess");
  for (const process of processes) {
    tally.tested();
    const { task, release, isStep } = process.value;
    const steps = processes.filter(({ t, value }) => value.isStep && value.release === release && t <= process.t);
    const attempts = evidence.of("releaseAttempt").filter(({ t, value }) => value.release === release && t <= process.t);
    if (isStep && steps.length > attempts.length)
      tally.violated(`the step of release ${release} started ${steps.length} times in ${attempts.length} attempts`, ...steps);
    if (!isStep && !steps.some(({ value }) => value.status === 0 && value.endedAt! <= process.t))
      tally.violated(`${task} started before the step of release ${release} had succeeded`, process, ...steps);
  }
  return [tally.verdict()];
}
