/** Calls the heartbeat URLs every minute. Their owner raises the alarm when the calls stop, which a lost cluster cannot do itself. */
import type { Clock, Term } from "../../../../../sdk/index.ts";
import { delay } from "../../../../../util/async/abort.ts";
import { confirmTerm } from "../../../lineage.ts";
import type { StoredChannels } from "./stored-channels.ts";

const PERIOD_MS = 60_000;
/** Short enough to leave only a small gap at a takeover. A framework that fails right after each start sends nothing. */
const FIRST_DELAY_MS = 10_000;

/** Resolves when the term has ended. */
export async function runHeartbeats(term: Term, channels: StoredChannels, clock: Clock): Promise<void> {
  const { signal } = term;
  for (let dueAt = clock.now() + FIRST_DELAY_MS; !signal.aborted;) {
    try {
      await delay(dueAt - clock.now(), signal, clock);
      dueAt = clock.now() + PERIOD_MS;
      if (!channels.list().some(({ kind }) => kind === "heartbeat")) continue;
      // The leader answers a read only after etcd has confirmed its leadership. Without either, this waits.
      await confirmTerm(term);
      dueAt = clock.now() + PERIOD_MS;
      await channels.sendHeartbeats();
    } catch {
      // The term has ended, or the read has failed. In both cases, no heartbeat is the right result.
    }
  }
}
