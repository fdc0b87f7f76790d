/** I80: a move stops its instance only after the target has pulled the images. */
import type { Evidence } from "../evidence.ts";
import { Tally, type Verdict } from "../verdict.ts";

/** Tested: the images of moves that have stopped an instance. */
export function copyImages(evidence: Evidence): readonly Verdict[] {
  const tally = new Tally("I80");
  const seen = new Set<string>();
  for (const shown of evidence.of("transferShown")) {
    const { service, id, kind, stage, toHost, images } = shown.value;
    if (kind !== "move" || stage !== "stopping" || seen.has(id)) continue;
    seen.add(id);
    const follower = evidence.of("copyTask").findLast(({ t, value: { task, host, instruction } }) => {
      return t <= shown.t && host === toHost && instruction.action === "follow" && task.startsWith(`${service.slice(1)}_.`);
    });
    if (follower?.value.instruction.action !== "follow") continue;
    const pulls = evidence.of("imagePulled").filter(({ t, value }) => value.host === toHost && t >= follower.t && t <= shown.t);
    for (const { reference } of follower.value.instruction.images ?? []) {
      // The guest that needed it may have been removed during the move.
      if (images?.includes(reference) === false) continue;
      tally.tested();
      if (pulls.some(({ value }) => value.reference === reference)) continue;
      tally.violated(`the move of ${service} stopped its instance before ${toHost} had the image ${reference}`, follower, shown);
    }
  }
  return [tally.verdict()];
}
