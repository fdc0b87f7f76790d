/** Decides whether the routes of one command may be published. It changes no state. */
import { MesarchError } from "../../../../../sdk/index.ts";
import { sameContent } from "../../../../../util/base/same-content.ts";
import { reserveFor } from "../../../../../util/base/reserve.ts";
import type { App } from "../../../definitions/app.ts";
import { ANY_HOST, claimedName, PASSTHROUGH_REMEDY, routeKey, routesOf } from "../../../definitions/routes.ts";
import type { ChangeOptions } from "../../../views.ts";
import type { Edit } from "../../../machine/changes/proposal.ts";
import { readSecret } from "../../../machine/secrets/secrets.ts";
import { Counter, MultiMap } from "../../../machine/indexes.ts";
import type { State } from "../../../machine/state.ts";
import { granteeOf } from "./grants.ts";
import { regainableRoutes } from "./released-routes.ts";
import { type Claim, RoutingState } from "./routing-state.ts";
import { requireCertificate, requireChain } from "./secret-certificates.ts";

type Candidate = Omit<Claim, "rank">;

/** These bound the routing table, and the stored certificates to about 25 MiB. The owner "" of an open cluster may have all routes. */
const MAX_ROUTES = 5_000;
const MAX_ROUTES_PER_OWNER = 2_500;
const MAX_ROUTES_PER_HOST = 100;
/** Each has a copy of its users in the table. */
const MAX_PASSWORD_ROUTES_PER_OWNER = 200;
const MAX_WARNINGS = 50;

export class RouteAdmission {
  readonly warnings: string[] = [];
  readonly #state: State;
  readonly #options: ChangeOptions;
  /** The existing claims that the command gives up. */
  readonly #released = new Set<Candidate>();
  /** The new claims, by `claimedName`. */
  readonly #added = new MultiMap<string, Candidate>();
  /** By service id: the keys of the routes that need no grant. */
  readonly #regained = new Map<string, readonly string[]>();
  readonly #editedIds: ReadonlySet<string>;
  /** The services that return to a stored definition. */
  readonly #storedIds: ReadonlySet<string>;
  /** The routes that the command's services will have, by `claimedName`. */
  readonly #edited = new MultiMap<string, Omit<Candidate, "principal">>();
  readonly #counts: Counter<string>;
  readonly #passwordCounts: Counter<string>;
  #total: number;

  /** @param edits all definitions of the command, with `withServicePorts` applied. */
  constructor(state: State, edits: readonly Edit[], options: ChangeOptions) {
    this.#state = state;
    this.#options = options;
    this.#editedIds = new Set(edits.map(({ id }) => id));
    this.#storedIds = new Set(edits.flatMap(({ id, isRollback, restores }) => (isRollback === true || restores !== undefined ? [id] : [])));
    this.#counts = new Counter(state.of(RoutingState).routeCounts);
    this.#passwordCounts = new Counter(state.of(RoutingState).passwordRouteCounts);
    for (const { id, app, rolledBack } of edits) {
      for (const { principal, route } of state.of(RoutingState).claimsByService.get(id) ?? [])
        if (route.basicAuth) this.#passwordCounts.add(principal, -1);
      if (rolledBack !== undefined) this.#regained.set(id, regainableRoutes(state, state.services.get(id)!));
      for (const route of routesOf(app)) this.#edited.add(claimedName(route), { serviceId: id, route });
      const kept = new Set(routesOf(app).map(routeKey));
      for (const claim of state.of(RoutingState).claimsByService.get(id) ?? []) if (!kept.has(routeKey(claim.route))) this.#released.add(claim);
    }
    for (const { principal } of this.#released) this.#counts.add(principal, -1);
    this.#total = this.#counts.values().reduce((sum, count) => sum + count, 0);
  }

  /** Throws if an entry of `routes` cannot be published. A route from labels is left out instead, with a warning. */
  admit(app: App, principal: string): App {
    this.#countPasswordRoutes(app, principal);
    const existing = new Map(
      this.#state
        .of(RoutingState)
        .claimsByService.get(app.id)
        ?.map(({ route }) => [routeKey(route), route]),
    );
    const admitted = routesOf(app).filter((route) => {
      const candidate = { serviceId: app.id, principal, route };
      const before = existing.get(routeKey(route));
      const startsPassthrough = route.tls === "passthrough" && before?.tls !== route.tls;
      const refusal = before === undefined ? this.#claim(candidate) : startsPassthrough ? this.#passthroughConflict(candidate) : undefined;
      if (refusal !== undefined && app.routes !== undefined) throw refusal;
      if (refusal !== undefined) this.#warn(`${refusal.message}, so the labels do not publish it. ${refusal.remedy}`);
      else if (!sameContent(before?.tls, route.tls)) this.#checkCertificate(candidate);
      return refusal === undefined;
    });
    return app.labelRoutes === undefined ? app : { ...app, labelRoutes: admitted.length === 0 ? undefined : admitted };
  }

  /** Returns the reason if the claim is refused. */
  #claim(candidate: Candidate): MesarchError | undefined {
    const { serviceId, principal, route } = candidate;
    const name = claimedName(route);
    const current = this.#state.of(RoutingState).names.get(name);
    // A rollback may add a protected path below such a route.
    const isRegained = this.#regained.get(serviceId)?.some((key) => `${routeKey(route)}/`.startsWith(`${key}/`)) === true;
    const isAllowed = this.#options.isAdmin === true || isRegained || principal === "" || current?.principal === principal;
    if (!isAllowed && route.host === ANY_HOST) {
      const remedy = "Give the route a host in a domain that is granted to you.";
      return new MesarchError(
        "refused",
        `${serviceId}: only admins may claim the ${route.tls === "passthrough" ? "HTTPS" : "HTTP"} port for all host names`,
        { remedy },
      );
    }
    if (!isAllowed && granteeOf(this.#state, route) !== principal) {
      const remedy = `Ask an admin to run: mesarch route grant add ${route.host?.replace("*.", "") ?? route.publicPort} ${principal}`;
      return new MesarchError("refused", `${serviceId}: ${name} is not granted to principal '${principal}'`, { remedy });
    }
    if (
      this.#state
        .of(RoutingState)
        .withdrawals.values()
        .some((isWithdrawn) => isWithdrawn(principal, route))
    ) {
      return new MesarchError("conflict", `${serviceId}: an admin is changing the grant of ${name}`, { remedy: "Repeat the request." });
    }
    const others = [...(current?.claims ?? []), ...this.#added.get(name)].filter((claim) => !this.#released.has(claim));
    const rival = others.find((other) => other.principal !== principal || other.route.path === route.path);
    if (rival !== undefined) {
      const reason = rival.principal === principal ? `${routeKey(route)} already leads to ${rival.serviceId}` : `${name} belongs to another owner`;
      return new MesarchError("conflict", `${serviceId}: ${reason}`, { remedy: "Choose another one, or have the existing route removed." });
    }
    const conflict = this.#passthroughConflict(candidate);
    if (conflict !== undefined) return conflict;
    const limit = this.#reachedLimit(principal, others.length);
    if (limit !== undefined)
      return new MesarchError("exhausted", `${serviceId}: ${routeKey(route)} exceeds ${limit}`, { remedy: "Remove other routes." });
    this.#added.add(name, candidate);
    this.#counts.add(principal, 1);
    this.#total += 1;
    return undefined;
  }

  /** A route with `tls: passthrough` must be the only one of its host when the whole command has been applied. */
  #passthroughConflict({ serviceId, principal, route }: Candidate): MesarchError | undefined {
    const name = claimedName(route);
    const claims = this.#state.of(RoutingState).names.get(name)?.claims ?? [];
    const unedited = claims.filter((claim) => claim.principal === principal && !this.#editedIds.has(claim.serviceId));
    const others = [...unedited, ...this.#edited.get(name)].filter((other) => other.route.path !== route.path);
    const rival = others.find((other) => route.tls === "passthrough" || other.route.tls === "passthrough");
    if (rival === undefined) return undefined;
    const message = `${serviceId}: ${name} also has a route to ${rival.serviceId}, but a route with tls: passthrough must be its only one`;
    return new MesarchError("conflict", message, { remedy: PASSTHROUGH_REMEDY });
  }

  #countPasswordRoutes(app: App, principal: string): void {
    const count = routesOf(app).filter(({ basicAuth }) => basicAuth !== undefined).length;
    if (principal === "" || count === 0 || this.#passwordCounts.add(principal, count) <= MAX_PASSWORD_ROUTES_PER_OWNER) return;
    throw new MesarchError("exhausted", `${app.id}: an owner may have at most ${MAX_PASSWORD_ROUTES_PER_OWNER} routes with basicAuth`, {
      remedy: "Remove other routes, or protect a wildcard or a shorter path.",
    });
  }

  #reachedLimit(principal: string, routesOfHost: number): string | undefined {
    if (routesOfHost >= MAX_ROUTES_PER_HOST) return `the limit of ${MAX_ROUTES_PER_HOST} routes for a host`;
    if (principal !== "" && (this.#counts.get(principal) ?? 0) >= MAX_ROUTES_PER_OWNER)
      return `the limit of ${MAX_ROUTES_PER_OWNER} routes for an owner`;
    if (this.#total >= MAX_ROUTES) return `the limit of ${MAX_ROUTES} routes`;
    const held = this.#counts.get(principal) ?? 0;
    const isReplacement = held < (this.#state.of(RoutingState).routeCounts.get(principal) ?? 0);
    const reserve = principal === "" || this.#options.isAdmin === true || isReplacement ? 0 : reserveFor(held, MAX_ROUTES);
    return this.#total >= MAX_ROUTES - reserve ? `the owner's share of the cluster's ${MAX_ROUTES} routes, which are nearly used up` : undefined;
  }

  #checkCertificate({ serviceId, principal, route: { host, tls } }: Candidate): void {
    if (typeof tls !== "object") return;
    const value = readSecret(this.#state, { principal }, tls.secret);
    const { deferLaunchCheck = (check: () => void): void => check() } = this.#options;
    deferLaunchCheck(() => requireCertificate(tls.secret, value, host!));
    if (!this.#storedIds.has(serviceId)) deferLaunchCheck(() => requireChain(tls.secret, value));
  }

  #warn(message: string): void {
    if (this.warnings.length < MAX_WARNINGS) this.warnings.push(message);
  }
}
