/** Holds the long polls of agents for the tables of stable addresses (22.5). It checks no permissions. */
import type { TablesRequest } from "../../../../core/model/network/group-table.ts";
import { Wakeup } from "../../../../util/async/wakeup.ts";
import { memoized } from "../../../../util/base/memoized.ts";
import { TURN_MS } from "../../../common/steps.ts";
import type { MachineAccess } from "../../machine-access.ts";
import { isBehind, reportFollower, respondTo, TABLES_POLL_MS } from "./machine/followers.ts";
import { StableState } from "./machine/stable-state.ts";
import type { State } from "../../machine/state.ts";

/** Bounds the responses that one step of the event loop writes. */
const RESPONSES_PER_TURN = 32;

export class TableFeed {
  readonly #machine: MachineAccess;
  /** By the id of the follower. */
  readonly #polls = new Map<string, Wakeup>();
  #isScheduled = false;

  constructor(machine: MachineAccess) {
    this.#machine = machine;
    machine.watchers.add(() => this.#schedule());
  }

  /** Waits until one of the tables differs, and returns a `TablesResponse` as JSON. It ends the follower's earlier poll. */
  async poll(followerId: string, tables: TablesRequest["tables"], signal: AbortSignal, agentId: string = followerId): Promise<string> {
    const { clock, read } = this.#machine;
    const follower = read((state) => reportFollower(state, followerId, tables, agentId));
    this.#polls.get(followerId)?.notify();
    if (!signal.aborted && !read((state) => isBehind(state, follower))) {
      const wakeup = new Wakeup(clock);
      this.#polls.set(followerId, wakeup);
      await wakeup.wait(TABLES_POLL_MS, signal);
      if (this.#polls.get(followerId) === wakeup) this.#polls.delete(followerId);
    }
    // The tables of a follower that was replaced may no longer be kept up to date.
    return read((state) => (state.of(StableState).followers.get(followerId) === follower ? respondTo(state, follower) : '{"tables":[]}'));
  }

  #schedule(): void {
    const { clock, read } = this.#machine;
    if (this.#isScheduled || read((state) => state.of(StableState).changed.size === 0)) return;
    this.#isScheduled = true;
    clock.after(0, () => {
      this.#isScheduled = false;
      read((state) => this.#endPolls(state));
      this.#schedule();
    });
  }

  /** A table is computed only if a poll waits for it. */
  #endPolls(state: State): void {
    const { clock } = this.#machine;
    const endsAt = clock.now() + TURN_MS;
    let responses = 0;
    for (const table of state.of(StableState).changed) {
      for (const follower of table.followers) {
        const poll = this.#polls.get(follower.id);
        if (poll === undefined || !isBehind(state, follower, [table])) continue;
        if (++responses > RESPONSES_PER_TURN) return;
        this.#polls.delete(follower.id);
        poll.notify();
      }
      state.of(StableState).changed.delete(table);
      if (clock.now() >= endsAt) return;
    }
  }
}

export const tableFeedOf: (machine: MachineAccess) => TableFeed = memoized((machine) => new TableFeed(machine));
