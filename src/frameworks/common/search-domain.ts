/**
 * The domain in which a container looks up short names. For alice's group `/shop`, it is `shop._<hash of alice>.services.mesarch`.
 * Only alice's services exist below that label, so another tenant cannot capture `db` by defining `/shop/db` or `/db.shop`.
 */
import { createHash } from "node:crypto";

/** No id has an underscore, so no service can have this name. */
export function tenantLabel(principal: string): string {
  return `_${createHash("sha256").update(principal).digest("hex").slice(0, 16)}`;
}

export function searchDomain(group: string, principal: string, domain: string): string {
  return `${tenantDomain(group, principal)}.${domain}`;
}

/** A search domain up to the tenant's label. */
export function tenantDomain(group: string, principal: string): string {
  return [...group.split("/").filter(Boolean).reverse(), tenantLabel(principal)].join(".");
}

/** Returns that part of a search domain, or undefined for any other name. */
export function tenantDomainIn(domain: string): string | undefined {
  const labels = domain.toLowerCase().split(".");
  const position = labels.findIndex((label) => /^_[0-9a-f]{16}$/.test(label));
  return position < 0 ? undefined : labels.slice(0, position + 1).join(".");
}
