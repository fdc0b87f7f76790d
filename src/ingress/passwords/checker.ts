/** Checks passwords against slow hashes, one at a time. The owners take turns, and the checks use at most half of a core. */
import { hash } from "node:crypto";
import { once } from "node:events";
import { extname, join } from "node:path";
import { Worker } from "node:worker_threads";
import type { RoutingTable, Users } from "../../frameworks/routing/table.ts";
import { delay } from "../../util/async/abort.ts";
import { systemClock } from "../../util/async/clock.ts";
import { FairQueue } from "../../util/base/fair-queue.ts";
import { memoized } from "../../util/base/memoized.ts";
import type { HashQuestion } from "./hash-worker.ts";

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
/** The build puts a copy beside the bundle. */
const WORKER = join(import.meta.dirname, `hash-worker${extname(import.meta.filename)}`);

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
  /** It exists only while checks are waiting. */
  #worker: Worker | undefined;

  async check(table: RoutingTable, key: string, user: string, password: Buffer): Promise<Verdict> {
    const { owner, users } = usersByKey(table).get(key) ?? {};
    const stored = users?.hashes?.find(([name]) => name === user)?.[1];
    if (owner === undefined || stored === undefined) return "wrong";
    const pending = this.#pending.getOrInsertComputed(owner, () => new Map<string, Check>());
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
      const verdict = await this.#verify(check);
      check.forget();
      for (const resolve of check.waiters) resolve(verdict);
      await delay(systemClock.now() - startedAt);
    }
    this.#stopWorker();
    this.#isRunning = false;
  }

  async #verify({ password, stored }: Check): Promise<Verdict> {
    try {
      this.#worker ??= new Worker(WORKER, { execArgv: [] });
      this.#worker.postMessage({ password: Uint8Array.from(password), stored } satisfies HashQuestion, []);
      const [isRight] = (await once(this.#worker, "message")) as [boolean];
      return isRight ? "right" : "wrong";
    } catch {
      // For example, OpenSSL refuses MD5 in FIPS mode.
      this.#stopWorker();
      return "busy";
    }
  }

  #stopWorker(): void {
    void this.#worker?.terminate();
    this.#worker = undefined;
  }
}
