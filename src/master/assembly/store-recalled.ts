/** Passes the revocations that agents have brought back to the leader, until it has stored them (1.13). */
import type { RevocationFeed } from "../../api/master/revocation-feed.ts";
import type { Clock } from "../../util/async/clock.ts";
import type { RecalledRevocations } from "../../wire/gen/mesarch/v1/credentials.ts";

const RETRY_MS = 1_000;

export function storeRecalled(feed: RevocationFeed, clock: Clock, send: (recalled: RecalledRevocations) => Promise<unknown>): void {
  let isBusy = false;
  const attempt = async (): Promise<void> => {
    const recalled = feed.recalled;
    isBusy = recalled !== undefined;
    if (recalled === undefined) return;
    // A failure means that no master leads, or that the leader is of a release without this call.
    await send(recalled).then(
      () => feed.forgetRecalled(recalled),
      () => {},
    );
    clock.after(RETRY_MS, () => void attempt());
  };
  feed.onRecalled = (): void => {
    if (!isBusy) void attempt();
  };
}
