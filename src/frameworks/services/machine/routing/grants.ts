/** Grants, by which admins let a principal claim the names in a domain, or a range of public ports. */
import { MesarchError } from "../../../../sdk/index.ts";
import { isDomain, type Route } from "../../definitions/routes.ts";
import { type GrantRecord, keys } from "../records.ts";
import type { State } from "../state.ts";

const MAX_GRANTS = 1_000;
const MAX_PRINCIPAL_LENGTH = 255;

/** For a host, the grant of the longest domain decides. */
export function granteeOf({ routing: { grants } }: State, { host, publicPort = 0 }: Route): string | undefined {
  if (host === undefined) return grants.values().find(({ ports }) => overlap(ports, [publicPort, publicPort]))?.principal;
  const domains = host.split(".").map((_, index, labels) => labels.slice(index).join("."));
  return domains.map((domain) => grants.get(domain)).find((grant) => grant !== undefined)?.principal;
}

export function addGrant(state: State, text: string, principal: string): void {
  const { grants } = state.routing;
  const grant = { ...parseTarget(text), principal };
  if (principal === "" || principal.length > MAX_PRINCIPAL_LENGTH) {
    throw new MesarchError("invalid", `a principal must have 1 to ${MAX_PRINCIPAL_LENGTH} characters`);
  }
  const rival = grants.values().find((each) => each.principal !== principal && (each.target === grant.target || overlap(each.ports, grant.ports)));
  if (rival !== undefined) {
    throw new MesarchError("conflict", `${rival.target} is granted to principal '${rival.principal}'`, { remedy: "Remove that grant first." });
  }
  if (grants.size >= MAX_GRANTS && !grants.has(grant.target)) {
    throw new MesarchError("exhausted", `there may be at most ${MAX_GRANTS} grants`, { remedy: "Grant whole domains and ranges of ports." });
  }
  grants.set(grant.target, grant);
  state.put("", keys.grant(grant.target), grant);
}

/** Existing routes stay. */
export function removeGrant(state: State, text: string): void {
  const { target } = parseTarget(text);
  if (!state.routing.grants.delete(target)) throw new MesarchError("not_found", `there is no grant of ${target}`);
  state.delete(keys.grant(target));
}

function parseTarget(text: string): Omit<GrantRecord, "principal"> {
  if (isDomain(text.toLowerCase())) return { target: text.toLowerCase() };
  const [first = 0, last = first] = /^\d{1,5}(?:-\d{1,5})?$/.test(text) ? text.split("-").map(Number) : [];
  if (first >= 1 && first <= last && last <= 65_535) return { target: first === last ? `${first}` : `${first}-${last}`, ports: [first, last] };
  throw new MesarchError("invalid", `${JSON.stringify(text.slice(0, 256))} is neither a domain nor a range of ports`, {
    remedy: "Write it like shop.example, which includes its subdomains, or like 5432 or 7000-7099.",
  });
}

function overlap(a: GrantRecord["ports"], b: GrantRecord["ports"]): boolean {
  return a !== undefined && b !== undefined && a[0] <= b[1] && b[0] <= a[1];
}
