/** Decides which volumes a user's request to destroy data covers. */
import type { EventOf } from "../../history/event.ts";
import type { Evidence } from "../evidence.ts";

/**
 * A restored backup can take a copy for the writer, and the writer for its copy. A request then names the copy, and means all data of the index.
 */
export function coversVolume(evidence: Evidence, request: EventOf<"volumesReleased">, volume: string): boolean {
  const named = request.value.volumes;
  if (named.includes(volume)) return true;
  if (!evidence.of("restored").some(({ seq }) => seq < request.seq)) return false;
  const stateOf = (token: string): EventOf<"setChanged">["value"]["state"] =>
    evidence.of("setChanged").findLast(({ seq, value }) => seq < request.seq && value.volume === token)?.value.state;
  const writer = stateOf(volume);
  return writer?.role === "writer" && named.map(stateOf).some((state) => state?.role === "copy" && state.lineage === writer.lineage);
}
