/** Keeps the index of host names and public ports in step with the definitions. */
import { MesarchError } from "../../../../../sdk/index.ts";
import { sameContent } from "../../../../../util/base/same-content.ts";
import { claimedName, routesOf } from "../../../definitions/routes.ts";
import { currentVersion, isRemoving, type Service, type State } from "../../../machine/state.ts";
import { reviewCertificateUse } from "./acme-orders.ts";
import { type Claim, type ClaimedName, RoutingState } from "./routing-state.ts";
import { secretKeyOf } from "./secret-certificates.ts";
import { keepIfNeeded, reviewStandbysSoon, servedCertificate, sourceOf } from "./standbys.ts";

/** Call it when the service's current version has changed, or its removal has begun. */
export function indexRoutes(state: State, service: Service): void {
  const { claimsByService, names, servicesByPasswords, log } = state.of(RoutingState);
  const { id, owner, createdAt = "" } = service.record;
  const defined = routesOf(currentVersion(service).app);
  const routes = isRemoving(service) ? [] : defined;
  const before = claimsByService.get(id) ?? [];
  const after = routes.map((route): Claim => ({ serviceId: id, principal: owner.principal, rank: createdAt + id, route }));
  log.record("services", id, after.length > 0);
  if (sameContent(before, after)) return;
  if (after.length > 0) claimsByService.set(id, after);
  else claimsByService.delete(id);
  for (const claim of before) countClaim(state, claim, -1);
  for (const claim of after) countClaim(state, claim, 1);
  for (const key of passwordKeysOf(before)) servicesByPasswords.delete(key, id);
  for (const key of passwordKeysOf(after)) servicesByPasswords.add(key, id);
  for (const name of new Set([...before, ...after].map(({ route }) => claimedName(route)))) {
    const others = names.get(name)?.claims.filter(({ serviceId }) => serviceId !== id) ?? [];
    setClaims(state, name, [...others, ...after.filter(({ route }) => claimedName(route) === name)]);
    for (const { serviceId } of others) log.record("services", serviceId);
  }
}

function countClaim(state: State, { principal, route }: Claim, sign: 1 | -1): void {
  const { routeCounts, passwordRouteCounts } = state.of(RoutingState);
  routeCounts.add(principal, sign);
  if (route.basicAuth !== undefined) passwordRouteCounts.add(principal, sign);
}

/** A host name or a public port has one owner, so it can be transferred only with all of its routes. */
export function checkRouteTransfer(state: State, services: ReadonlySet<Service>, to: string): void {
  const { claimsByService, names } = state.of(RoutingState);
  const own = [...services].flatMap(({ record }) => claimsByService.get(record.id) ?? []);
  for (const name of new Set(own.map(({ route }) => claimedName(route)))) {
    const other = names.get(name)!.claims.find(({ serviceId, principal }) => principal !== to && !services.has(state.services.get(serviceId)!));
    if (other === undefined) continue;
    throw new MesarchError("conflict", `${other.serviceId} has a route on ${name} too, and that can have only one owner`, {
      remedy: "Remove one of the routes first, or transfer a group that has both services.",
    });
  }
}

function passwordKeysOf(claims: readonly Claim[]): string[] {
  return claims.flatMap(({ principal, route: { basicAuth } }) => (basicAuth === undefined ? [] : [secretKeyOf(principal, basicAuth.secret)]));
}

/** Conflicts are refused, but a takeover can interrupt a command that moves a route. The older service then keeps it. */
export function isInEffect(state: State, claim: Claim): boolean {
  const { claims, principal } = state.of(RoutingState).names.get(claimedName(claim.route))!;
  if (claim.route.tls === "passthrough" || claims[0]!.route.tls === "passthrough") return claim === claims[0];
  return claim === claims.find((each) => each.principal === principal && each.route.path === claim.route.path);
}

function setClaims(state: State, name: string, claims: readonly Claim[]): void {
  const { names, hostsBySecret, acmeHosts, log } = state.of(RoutingState);
  const before = names.get(name);
  const after = claims.length === 0 ? undefined : resolve(claims);
  const hasNewSource = after?.tls !== undefined && after.principal === before?.principal && !sameContent(before.tls, after.tls);
  const previous = hasNewSource ? servedCertificate(state, name) : undefined;
  reviewStandbysSoon(state, sourceOf(state, name));
  if (after === undefined) names.delete(name);
  else names.set(name, after);
  if (typeof before?.tls === "object") hostsBySecret.delete(secretKeyOf(before.principal, before.tls.secret), name);
  if (typeof after?.tls === "object") hostsBySecret.add(secretKeyOf(after.principal, after.tls.secret), name);
  if (after?.tls === "auto") acmeHosts.add(name);
  else acmeHosts.delete(name);
  reviewCertificateUse(state, name);
  keepIfNeeded(state, name, previous);
  log.record("certificates", name, after?.tls !== undefined);
}

function resolve(unordered: readonly Claim[]): ClaimedName {
  const claims = unordered.toSorted((a, b) => Number(a.rank > b.rank) - Number(a.rank < b.rank));
  const { principal, route } = claims[0]!;
  const sources = claims.flatMap(({ principal: owner, route: { tls } }) => (owner !== principal || tls === "passthrough" ? [] : (tls ?? [])));
  return { claims, principal, tls: route.tls === "passthrough" ? undefined : sources[0] };
}
