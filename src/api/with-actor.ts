/** Names the caller of a request in the history of changes (31.1). */
import type { ReportChange, ReportingCaller } from "../core/interfaces/server-security.ts";
import type { EdgeCaller } from "../core/model/access/caller.ts";
import { type Actor, actorOf } from "../core/model/change-history.ts";

/** `peer` is "address:port". `relayedFor` is the `clientText` that a master has sent with the request. */
export function withActor(caller: EdgeCaller, peer: string, report: ReportChange | undefined, relayedFor?: string): ReportingCaller {
  if (report === undefined) return caller;
  const [address = peer.replace(/:\d+$/, ""), credential] = relayedFor?.split(" ") ?? [];
  const actor = actorOf(caller, caller.credential?.id ?? credential, address.replace(/^\[|\]$/g, ""));
  return { ...caller, actor, reportChange: (change, by = actor) => report(by, change) };
}

export function clientText({ address, credential }: Actor): string {
  return [address, ...(credential === undefined ? [] : [credential])].join(" ").replace(/[^ -~]/g, "");
}
