/** Limits the concurrent pulls of a restricted owner and of its projects (6.14). No slot is shared between owners, so none waits for another. */
import { groupsOf } from "../../core/model/images/project-groups.ts";
import { abortable } from "../../util/async/abort.ts";
import { Semaphore } from "../../util/async/semaphore.ts";
import { printable } from "../../util/base/printable.ts";
import type { Account } from "./charges.ts";

/** For an owner, and then for each level of groups. Each level leaves slots for its siblings. */
const SLOTS = [8, 6, 4, 3];

interface Pool {
  readonly semaphore: Semaphore;
  /** The pulls that hold a slot or wait for one. */
  pulls: number;
}

export class PullSlots {
  readonly #pools = new Map<string, Pool>();

  /** Calls `onWait` with the reason if no slot is free. Rejects with the signal's reason. */
  async acquire(account: Account, onWait: (reason: string) => void, signal: AbortSignal): Promise<Disposable> {
    using slots = new DisposableStack();
    const holders = [`'${account.owner}'`, ...groupsOf(account)];
    // The innermost first, so that a pull that waits for its project takes no slot of its owner.
    for (const [level, holder] of [...holders.entries()].reverse()) {
      const [key, count] = [JSON.stringify([account.owner, holder]), SLOTS[level]!];
      const pool = this.#pools.getOrInsertComputed(key, () => ({ semaphore: new Semaphore(count), pulls: 0 }));
      pool.pulls += 1;
      if (pool.pulls > count) onWait(`waits, because this agent is already pulling ${count} images for ${printable(holder)}`);
      const acquired = pool.semaphore.acquire();
      slots.defer(() => {
        pool.pulls -= 1;
        if (pool.pulls === 0) this.#pools.delete(key);
        void acquired.then(() => pool.semaphore.release());
      });
      await abortable(acquired, signal);
    }
    return slots.move();
  }
}
