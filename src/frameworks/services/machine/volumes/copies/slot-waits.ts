/** Explains why a transfer has no slot yet (21.3). */
import type { Reported } from "./set-records.ts";

/** `target` is the host that fetches, with its last report. Returns undefined if it does not wait. */
export function slotWaitOf(sourceHost: string, target: Pick<Reported, "wait"> & { readonly host: string }): string | undefined {
  if (target.wait === undefined) return undefined;
  const place = target.wait.side === "source" ? `from ${sourceHost}` : `to ${target.host}`;
  if (target.wait.cause === "project") {
    return `it waits for other transfers ${place}, which use its project's share of that host. The rest is kept for the owner's other projects`;
  }
  return target.wait.cause === "share"
    ? `it waits for the owner's other transfers ${place}, which use the owner's share of that host`
    : `it waits for its turn, because other owners' transfers ${place} use all slots of that host`;
}
