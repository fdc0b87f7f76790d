/** Indexes the default users and the roles of each owner's services, so that a change need not visit every service. */
import type { Owner } from "../../../../sdk/index.ts";
import { Counter } from "../indexes.ts";

export class OwnerIndex {
  /** The ids of the services, by principal and default user. */
  readonly #ids = new Map<string, Map<Owner["defaultUser"], Set<string>>>();
  /** The number of services, by principal and role. */
  readonly #roles = new Map<string, Counter<string>>();

  add({ principal, defaultUser }: Owner, id: string): void {
    const byUser = this.#ids.get(principal) ?? new Map<Owner["defaultUser"], Set<string>>();
    this.#ids.set(principal, byUser.set(defaultUser, (byUser.get(defaultUser) ?? new Set<string>()).add(id)));
  }

  delete({ principal, defaultUser }: Owner, id: string): void {
    const byUser = this.#ids.get(principal)!;
    const ids = byUser.get(defaultUser)!;
    ids.delete(id);
    if (ids.size === 0) byUser.delete(defaultUser);
    if (byUser.size === 0) this.#ids.delete(principal);
  }

  idsOf(principal: string): string[] {
    return [...(this.#ids.get(principal)?.values() ?? [])].flatMap((ids) => [...ids]);
  }

  /** Returns the ids of the principal's services that have another default user. */
  withOtherUser({ principal, defaultUser }: Owner): string[] {
    return [...(this.#ids.get(principal) ?? [])].flatMap(([user, ids]) => (user === defaultUser ? [] : [...ids]));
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
