/** Checks passwords against slow hashes, one at a time. The owners take turns, and the checks use at most half of a core. */
import { hash } from "node:crypto";
import type { RoutingTable, Users } from "../../frameworks/routing/table.ts";
import { delay } from "../../util/async/abort.ts";
import { systemClock } from "../../util/async/clock.ts";
import { runInTurns } from "../../util/async/in-turns.ts";
import { FairQueue } from "../../util/base/fair-queue.ts";
import { memoized } from "../../util/base/memoized.ts";
import { matchesHash } from "./hashes.ts";

export type Verdict = "right" | "wrong" | "busy";

interface Check {
  readonly password: Buffer;
  readonly stored: string;
  /** Requests with the same credentials share a check. */
  readonly waiters: ((verdict: Verdict) => void)[];
  readonly forget: () => void;
}

export const MAX_CHECKS_PER_OWNER = 16;
const MAX_WAITERS_PER_CHECK = 100;
const TURN_MS = 5;

const usersByKey = memoized(({ services }: RoutingTable) => {
  const found = new Map<string, { readonly owner: string; readonly users: Users }>();
  for (const { owner = "", pools } of services.values()) {
    for (const { users } of pools.flatMap(({ httpRoutes }) => httpRoutes)) if (users !== undefined) found.set(users.key, { owner, users });
  }
  return found;
});

export class PasswordChecker {
  readonly #queue = new FairQueue<Check>();
  /** By owner, and then by a digest of the credentials. */
  readonly #pending = new Map<string, Map<string, Check>>();
  #isRunning: boolean = false;

  async check(table: RoutingTable, key: string, user: string, password: Buffer): Promise<Verdict> {
    const { owner, users } = usersByKey(table).get(key) ?? {};
    const stored = users?.hashes?.find(([name]) => name === user)?.[1];
    if (owner === undefined || stored === undefined) return "wrong";
    const pending = this.#pending.get(owner) ?? new Map<string, Check>();
    this.#pending.set(owner, pending);
    const id = stored + hash("sha256", password);
    if (!pending.has(id)) {
      if (pending.size >= MAX_CHECKS_PER_OWNER) return "busy";
      const forget = (): void => {
        pending.delete(id);
        if (pending.size === 0) this.#pending.delete(owner);
      };
      pending.set(id, { password, stored, waiters: [], forget });
      this.#queue.add(owner, pending.get(id)!);
    }
    const { waiters } = pending.get(id)!;
    if (waiters.length >= MAX_WAITERS_PER_CHECK) return "busy";
    const verdict = new Promise<Verdict>((resolve) => waiters.push(resolve));
    if (!this.#isRunning) void this.#run();
    return await verdict;
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    for (let check = this.#queue.take(); check !== undefined; check = this.#queue.take()) {
      const startedAt = systemClock.now();
      // OpenSSL refuses MD5 in FIPS mode.
      const isRight = await runInTurns(systemClock, TURN_MS, matchesHash(check.password, check.stored)).catch(() => false);
      check.forget();
      for (const resolve of check.waiters) resolve(isRight ? "right" : "wrong");
      await delay(systemClock.now() - startedAt);
    }
    this.#isRunning = false;
  }
}
