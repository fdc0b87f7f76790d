/** I32: a snapshot of the Mesos operator API plus all later events equals the next snapshot (13.15). */
import type { Evidence } from "./evidence.ts";
import { Tally, type Verdict } from "./verdict.ts";

/** Tests each object in the snapshot of a new subscriber. */
export function snapshots(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I32");
  for (const event of evidence.of("compared")) {
    const { things, untold, outdated } = event.value;
    tally.tested(things);
    if (untold.length > 0) tally.violated(`${event.actor} did not tell its subscriber of ${untold.join(", ")}`, event);
    if (outdated.length > 0) tally.violated(`${event.actor} left its subscriber with ${outdated.join(", ")}`, event);
  }
  return [tally.verdict()];
}
