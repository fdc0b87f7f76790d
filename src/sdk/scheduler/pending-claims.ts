/** Prepares the unanswered lists of claims for being sent again (20.2). */
import { encoded } from "../../wire/encoded.ts";
import { NumberedCall } from "../../wire/gen/mesarch/v1/scheduler.ts";
import type { PendingCall } from "./pending-calls.ts";

/**
 * Removes from each list the ids that a later list withdraws: their tasks may run by now, and must not preempt again.
 * No list is dropped, because the master must see each withdrawal before the calls that follow it.
 * For example, the lists `a b`, `b` and `a b c` become `b`, `b` and `a b c`.
 */
export function removeWithdrawnClaims(calls: readonly PendingCall[]): void {
  let remaining: ReadonlySet<string> | undefined;
  for (const call of calls.toReversed()) {
    if (call.claimIds === undefined) continue;
    remaining = remaining?.intersection(call.claimIds) ?? call.claimIds;
    if (remaining.size < call.claimIds.size) keepOnly(call, remaining);
  }
}

function keepOnly(call: PendingCall, kept: ReadonlySet<string>): void {
  const message = NumberedCall.decode(call.bytes);
  const list = message.call!.request!.claims!;
  for (const claim of list.claims) claim.ids = claim.ids.filter((id) => kept.has(id));
  list.claims = list.claims.filter(({ ids }) => ids.length > 0);
  call.bytes = encoded(NumberedCall, message);
  call.claimIds = kept;
}
