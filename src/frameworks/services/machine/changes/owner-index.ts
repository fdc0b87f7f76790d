/** Indexes the ids and the roles of each owner's services, so that a change need not visit every service. */
import type { Owner } from "../../../../sdk/index.ts";
import { Counter, MultiMap } from "../indexes.ts";

export class OwnerIndex {
  readonly #ids = new MultiMap<string, string>();
  /** The number of services, by principal and role. */
  readonly #roles = new Map<string, Counter<string>>();

  add({ principal }: Owner, id: string): void {
    this.#ids.add(principal, id);
  }

  delete({ principal }: Owner, id: string): void {
    this.#ids.delete(principal, id);
  }

  idsOf(principal: string): string[] {
    return [...this.#ids.get(principal)];
  }

  countRole(principal: string, role: string, sign: 1 | -1): void {
    const roles = this.#roles.get(principal) ?? new Counter<string>();
    roles.add(role, sign);
    if (roles.size > 0) this.#roles.set(principal, roles);
    else this.#roles.delete(principal);
  }

  rolesOf(principal: string): Iterable<string> {
    return this.#roles.get(principal)?.keys() ?? [];
  }
}
