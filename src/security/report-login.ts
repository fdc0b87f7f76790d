/** Adds a login to the history of changes. */
import type { ReportingCaller } from "../core/interfaces/server-security.ts";
import type { EdgeCaller } from "../core/model/access/caller.ts";
import { actorOf, describeCredential, JOIN_ACTION, LOGIN_ACTION } from "../core/model/change-history.ts";

/** `request` is the caller of the request, which a login with an external token leaves unauthenticated. `id` is that of the new credential. */
export async function reportLogin(request: ReportingCaller, holder: EdgeCaller, id: string): Promise<void> {
  const { reportChange, actor: { address } = { address: "" } } = request;
  const actor = actorOf(holder, holder.credential?.id, address);
  // Thousands of agents may join at the same time, and must not wait for each other's entries.
  if (holder.kind === "agent") void reportChange?.({ action: JOIN_ACTION, subject: address }, actor);
  else await reportChange?.({ action: LOGIN_ACTION, ...describeCredential(holder, id) }, actor);
}
