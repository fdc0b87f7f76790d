/** Decides which volumes a user's request to destroy data covers. */
import type { SetState } from "../../../src/core/model/volumes/copy-tasks.ts";
import type { EventOf } from "../../history/event.ts";
import type { Evidence } from "../evidence.ts";

type Request = EventOf<"volumesReleased">;

/** A request covers the volumes that it names, and their recorded copies. A set that is a writer or sealed on its disk is not a copy. */
export function includesVolume(evidence: Evidence, request: Request, volume: string): boolean {
  const { volumes, copies = [] } = request.value;
  if (volumes.includes(volume)) return true;
  return copies.includes(volume) && (stateAt(evidence, request, volume)?.role ?? "copy") === "copy";
}

/**
 * As `includesVolume`, with one exemption. If an instance has moved after a backup, the restored record has its writer and its copy the
 * wrong way round. A request then names the copy, and means all data of the index.
 */
export function coversVolume(evidence: Evidence, request: Request, volume: string): boolean {
  if (includesVolume(evidence, request, volume)) return true;
  const { volumes, copies = [] } = request.value;
  if (!copies.includes(volume) || !evidence.of("restored").some(({ seq }) => seq < request.seq)) return false;
  const writer = stateAt(evidence, request, volume);
  const named = volumes.map((token) => stateAt(evidence, request, token));
  return writer?.role === "writer" && named.some((state) => state?.role === "copy" && state.lineage === writer.lineage);
}

function stateAt(evidence: Evidence, request: Request, volume: string): SetState | undefined {
  return evidence.of("setChanged").findLast(({ seq, value }) => seq < request.seq && value.volume === volume)?.value.state;
}
