/** Finds the services that have an alias. The alias `sql` of `/shop/db` has the name `sql.shop`. */
import { parentOf } from "../../../definitions/ids.ts";
import { taskName } from "../../../launch/task-info.ts";

/** Bounds the cost of a lookup. It counts for each owner, so that no tenant can displace the services of another. */
const MAX_SERVICES = 16;

export class AliasIndex {
  /** By name, and then by owner. */
  readonly #ids = new Map<string, Map<string, Set<string>>>();
  readonly #entries = new Map<string, { readonly principal: string; readonly names: readonly string[] }>();

  set(id: string, principal: string, aliases: readonly string[] = []): void {
    this.delete(id);
    const names = aliases.map((alias) => taskName(`${parentOf(id)}/${alias}`));
    if (names.length > 0) this.#entries.set(id, { principal, names });
    for (const name of names) {
      const byOwner = this.#ids.get(name) ?? new Map<string, Set<string>>();
      byOwner.set(principal, (byOwner.get(principal) ?? new Set<string>()).add(id));
      this.#ids.set(name, byOwner);
    }
  }

  delete(id: string): void {
    const { principal = "", names = [] } = this.#entries.get(id) ?? {};
    this.#entries.delete(id);
    for (const name of names) {
      const byOwner = this.#ids.get(name)!;
      const ids = byOwner.get(principal)!;
      ids.delete(id);
      if (ids.size === 0) byOwner.delete(principal);
      if (byOwner.size === 0) this.#ids.delete(name);
    }
  }

  idsOf(name: string): string[] {
    return [...(this.#ids.get(name)?.values() ?? [])].flatMap((ids) => ids.values().take(MAX_SERVICES).toArray());
  }
}
