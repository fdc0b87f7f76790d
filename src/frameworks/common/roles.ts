import type { Call } from "./machine-runner.ts";

/** Each role slows the others down, because an agent is offered to one role at a time. A few are kept, since each change is a write. */
const KEPT_ROLES = 8;

/** Decides which roles a framework subscribes to. It needs a role only while it waits for an offer in it. */
export class Roles {
  readonly #subscribed: Set<string> = new Set(["*"]);
  /** Doubling it keeps the average cost of adding a role constant. */
  #pruneAt: number = KEPT_ROLES;

  /** Returns the calls to make. `rolesInUse` is called only when unused roles are to be dropped. */
  need(role: string, rolesInUse: () => ReadonlySet<string>): Call[] {
    if (this.#subscribed.has(role)) return [];
    const calls = this.#subscribed.size >= this.#pruneAt ? this.#prune(rolesInUse()) : [];
    this.#subscribed.add(role);
    return [...calls, { type: "addRole", role }];
  }

  #prune(used: ReadonlySet<string>): Call[] {
    const unused = [...this.#subscribed.difference(used)];
    for (const role of unused) this.#subscribed.delete(role);
    this.#pruneAt = Math.max(KEPT_ROLES, 2 * this.#subscribed.size);
    return unused.map((role) => ({ type: "removeRole", role }));
  }
}
