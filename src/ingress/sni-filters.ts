/** Keeps a wildcard's certificate from the names of other owners. HAProxy would even prefer it to a name's own, if only that one is RSA. */
import { type RoutingTable, wildcardFor } from "../frameworks/routing/table.ts";

/** They must fit into an entry of the list of certificates. */
const MAX_FILTERS_LENGTH = 3_500;

/**
 * Returns the filters of the wildcards, such as `*.shop.example !pay.shop.example`, by host.
 * @param owners by host.
 */
export function wildcardFilters({ services, certificates }: RoutingTable, owners: ReadonlyMap<string, string>): Map<string, string> {
  const byWildcard = Map.groupBy(certificates.keys(), wildcardFor);
  const filters = new Map<string, string>();
  for (const { owner = "", pools } of services.values()) {
    for (const { host, except = [] } of pools.flatMap(({ httpRoutes }) => httpRoutes)) {
      if (!host.startsWith("*.") || !certificates.has(host) || filters.has(host)) continue;
      // Names with certificates come first, because their clients would notice.
      const foreign = byWildcard.get(host)!.filter((name) => name !== host && owners.get(name) !== owner);
      let filter = host;
      for (const name of new Set([...foreign.sort(), ...except])) if (filter.length < MAX_FILTERS_LENGTH) filter += ` !${name}`;
      filters.set(host, filter);
    }
  }
  return filters;
}
