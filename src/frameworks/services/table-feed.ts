/** Holds the long polls of agents for the tables of stable addresses (22.5). It checks no permissions. */
import type { TablesRequest } from "../../core/model/group-table.ts";
import { onAbort } from "../../util/async/abort.ts";
import { TURN_MS } from "../common/steps.ts";
import { isBehind, reportFollower, respondTo, TABLES_POLL_MS } from "./machine/stable/followers.ts";
import type { State } from "./machine/state.ts";
import type { MachineAccess } from "./routing.ts";

/** Bounds the responses that one step of the event loop writes. */
const RESPONSES_PER_TURN = 32;

export class TableFeed {
  readonly #machine: Pick<MachineAccess, "clock" | "read">;
  /** The functions that end the open polls, by the id of the follower. */
  readonly #polls = new Map<string, () => void>();
  #isScheduled = false;

  constructor(machine: Pick<MachineAccess, "clock" | "read">) {
    this.#machine = machine;
  }

  /** Waits until one of the tables differs, and returns a `TablesResponse` as JSON. It ends the follower's earlier poll. */
  async poll(followerId: string, tables: TablesRequest["tables"], signal: AbortSignal, agentId: string = followerId): Promise<string> {
    const { clock, read } = this.#machine;
    const follower = read((state) => reportFollower(state, followerId, tables, agentId));
    this.#polls.get(followerId)?.();
    if (!signal.aborted && !read((state) => isBehind(state, follower))) {
      const { promise, resolve } = Promise.withResolvers<void>();
      const cancelTimer = clock.after(TABLES_POLL_MS, resolve);
      const stopListening = onAbort(signal, resolve);
      this.#polls.set(followerId, resolve);
      await promise;
      if (this.#polls.get(followerId) === resolve) this.#polls.delete(followerId);
      cancelTimer();
      stopListening();
    }
    // The tables of a follower that was replaced may no longer be kept up to date.
    return read((state) => (state.stable.followers.get(followerId) === follower ? respondTo(state, follower) : '{"tables":[]}'));
  }

  /** Call it when the state may have changed. */
  notify(): void {
    const { clock, read } = this.#machine;
    if (this.#isScheduled || read(({ stable }) => stable.changed.size === 0)) return;
    this.#isScheduled = true;
    clock.after(0, () => {
      this.#isScheduled = false;
      read((state) => this.#endPolls(state));
      this.notify();
    });
  }

  /** A table is computed only if a poll waits for it. */
  #endPolls(state: State): void {
    const { clock } = this.#machine;
    const endsAt = clock.now() + TURN_MS;
    let responses = 0;
    for (const table of state.stable.changed) {
      for (const follower of table.followers) {
        const end = this.#polls.get(follower.id);
        if (end === undefined || !isBehind(state, follower, [table])) continue;
        if (++responses > RESPONSES_PER_TURN) return;
        this.#polls.delete(follower.id);
        end();
      }
      state.stable.changed.delete(table);
      if (clock.now() >= endsAt) return;
    }
  }
}
