/** Grants, by which admins let a principal claim the names in a domain, or a range of public ports. */
import { MesarchError } from "../../../../../sdk/index.ts";
import { wildcardFor } from "../../../../routing/table.ts";
import { ANY_HOST, isDomain, type Route } from "../../../definitions/routes.ts";
import type { State } from "../../../machine/state.ts";
import { type GrantRecord, routingKeys } from "./routing-records.ts";
import { RoutingState } from "./routing-state.ts";

const MAX_GRANTS = 1_000;
const MAX_PRINCIPAL_LENGTH = 255;

export function granteeOf(state: State, route: Route): string | undefined {
  return grantsFor(state, route)[0]?.principal;
}

/** The first one decides. For a host, that is the grant of the longest domain. */
function grantsFor(state: State, { host, publicPort = 0 }: Route): GrantRecord[] {
  const { grants } = state.of(RoutingState);
  if (host === undefined) return [...grants.values()].filter(({ ports }) => overlap(ports, [publicPort, publicPort]));
  return host.split(".").flatMap((_, index, labels) => grants.get(labels.slice(index).join(".")) ?? []);
}

/** Returns the domains that are granted to other principals, and that this host would match if it is a wildcard. */
export function namesOfOthers(state: State, principal: string, host: string): string[] {
  const { grants } = state.of(RoutingState);
  if (!host.startsWith("*")) return [];
  const isMatched = ({ target, ports }: GrantRecord): boolean => ports === undefined && (host === ANY_HOST || wildcardFor(target) === host);
  return [...grants.values().flatMap((grant) => (grant.principal !== principal && isMatched(grant) ? [grant.target] : []))].sort();
}

function grantChanged(state: State, target: string): void {
  const { names, log } = state.of(RoutingState);
  for (const host of [wildcardFor(target), ANY_HOST]) for (const { serviceId } of names.get(host)?.claims ?? []) log.record("services", serviceId);
}

/** Whether the principal could not claim the route without this grant. */
export function dependsOn(state: State, grant: GrantRecord, principal: string, route: Route): boolean {
  if (principal !== grant.principal) return false;
  const [first, next] = grantsFor(state, route);
  return first?.target === grant.target && next?.principal !== principal;
}

/** Whether this grant, which may exist already, takes the route's name out of a domain that is granted to the principal. */
export function isDisplacedBy(state: State, grant: GrantRecord, principal: string, route: Route): boolean {
  if (principal === grant.principal || !`.${route.host ?? ""}`.endsWith(`.${grant.target}`)) return false;
  const first = grantsFor(state, route).find(({ target }) => target !== grant.target);
  return first?.principal === principal && first.target.length < grant.target.length;
}

/** Throws if it cannot be added. */
export function checkedGrant(state: State, text: string, principal: string): GrantRecord {
  const { grants } = state.of(RoutingState);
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
  return grant;
}

export function addGrant(state: State, text: string, principal: string): void {
  const grant = checkedGrant(state, text, principal);
  state.of(RoutingState).grants.set(grant.target, grant);
  state.put("", routingKeys.grant(grant.target), grant);
  grantChanged(state, grant.target);
}

export function requireGrant(state: State, text: string): GrantRecord {
  const { target } = parseTarget(text);
  const grant = state.of(RoutingState).grants.get(target);
  if (grant === undefined) throw new MesarchError("not_found", `there is no grant of ${target}`);
  return grant;
}

export function removeGrant(state: State, { target }: GrantRecord): void {
  state.of(RoutingState).grants.delete(target);
  state.delete(routingKeys.grant(target));
  grantChanged(state, target);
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
