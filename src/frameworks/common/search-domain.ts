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
  return [...group.split("/").filter(Boolean).reverse(), tenantLabel(principal), domain].join(".");
}
