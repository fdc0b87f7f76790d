import type { Owner } from "../../../sdk/index.ts";
import { searchDomain } from "../../common/search-domain.ts";
import { ancestorsOf, parentOf, ROOT } from "../definitions/ids.ts";

type GroupOwner = (id: string) => Owner | undefined;

/**
 * Returns the principal whose short names a service shares: the owner of the nearest defined group around it, or else its own owner.
 * Only that owner and admins can define services in such a group, so they may all find each other.
 */
export function tenantOf(id: string, owner: Owner, groupOwner: GroupOwner): string {
  const [nearest = owner] = ancestorsOf(id).flatMap((group) => (group === ROOT ? [] : (groupOwner(group) ?? [])));
  return nearest.principal;
}

/** `domain` is undefined if the framework has no DNS server. */
export function searchDomainOf(id: string, owner: Owner, groupOwner: GroupOwner, domain: string | undefined): string | undefined {
  return domain && searchDomain(parentOf(id), tenantOf(id, owner, groupOwner), domain);
}
