/** Decides whether the routes of one command may be published. It changes no state. */
import { MesarchError, sameContent } from "../../../../sdk/index.ts";
import { reserveFor } from "../../../../util/base/reserve.ts";
import type { App } from "../../definitions/app.ts";
import { ANY_HOST, claimedName, type Route, routeKey, routesOf } from "../../definitions/routes.ts";
import type { ChangeOptions } from "../../views.ts";
import type { Edit } from "../changes/proposal.ts";
import { readSecret } from "../changes/secrets.ts";
import { Counter, MultiMap } from "../indexes.ts";
import type { State } from "../state.ts";
import { granteeOf } from "./grants.ts";
import type { Claim } from "./routing-state.ts";
import { requireCertificate } from "./secret-certificates.ts";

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
  readonly #regained = new Map<string, readonly string[] | undefined>();
  readonly #counts: Counter<string>;
  readonly #passwordCounts: Counter<string>;
  #total: number;

  /** @param edits all definitions of the command, with `withServicePorts` applied. */
  constructor(state: State, edits: readonly Edit[], options: ChangeOptions) {
    this.#state = state;
    this.#options = options;
    this.#counts = new Counter(state.routing.routeCounts);
    this.#passwordCounts = new Counter(state.routing.passwordRouteCounts);
    for (const { id, app, regains } of edits) {
      for (const { principal, route } of state.routing.claimsByService.get(id) ?? []) if (route.basicAuth) this.#passwordCounts.add(principal, -1);
      this.#regained.set(id, regains);
      const kept = new Set(routesOf(app).map(routeKey));
      for (const claim of state.routing.claimsByService.get(id) ?? []) if (!kept.has(routeKey(claim.route))) this.#released.add(claim);
    }
    for (const { principal } of this.#released) this.#counts.add(principal, -1);
    this.#total = this.#counts.values().reduce((sum, count) => sum + count, 0);
  }

  /** Throws if an entry of `routes` cannot be published. A route from labels is left out instead, with a warning. */
  admit(app: App, principal: string): App {
    this.#countPasswordRoutes(app, principal);
    const existing = new Map(this.#state.routing.claimsByService.get(app.id)?.map(({ route }) => [routeKey(route), route]));
    const admitted = routesOf(app).filter((route) => {
      const candidate = { serviceId: app.id, principal, route };
      const before = existing.get(routeKey(route));
      const refusal = before === undefined ? this.#claim(candidate) : undefined;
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
    const current = this.#state.routing.names.get(name);
    const isRegained = this.#regained.get(serviceId)?.includes(routeKey(route)) === true;
    const isAllowed = this.#options.isAdmin === true || isRegained || principal === "" || current?.principal === principal;
    if (!isAllowed && route.host === ANY_HOST) {
      const remedy = "Give the route a host in a domain that is granted to you.";
      return new MesarchError("refused", `${serviceId}: only admins may claim the HTTP port for all host names`, { remedy });
    }
    if (!isAllowed && granteeOf(this.#state, route) !== principal) {
      const remedy = `Ask an admin to run: mesarch service grant add ${route.host?.replace("*.", "") ?? route.publicPort} ${principal}`;
      return new MesarchError("refused", `${serviceId}: ${name} is not granted to principal '${principal}'`, { remedy });
    }
    if (this.#state.routing.withdrawals.values().some((isWithdrawn) => isWithdrawn(principal, route))) {
      return new MesarchError("conflict", `${serviceId}: an admin is changing the grant of ${name}`, { remedy: "Repeat the request." });
    }
    const others = [...(current?.claims ?? []), ...this.#added.get(name)].filter((claim) => !this.#released.has(claim));
    const rival = others.find((other) => other.principal !== principal || other.route.path === route.path);
    if (rival !== undefined) {
      const reason = rival.principal === principal ? `${routeKey(route)} already leads to ${rival.serviceId}` : `${name} belongs to another owner`;
      return new MesarchError("conflict", `${serviceId}: ${reason}`, { remedy: "Choose another one, or have the existing route removed." });
    }
    const limit = this.#reachedLimit(principal, others.length);
    if (limit !== undefined)
      return new MesarchError("exhausted", `${serviceId}: ${routeKey(route)} exceeds ${limit}`, { remedy: "Remove other routes." });
    this.#added.add(name, candidate);
    this.#counts.add(principal, 1);
    this.#total += 1;
    return undefined;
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
    const isReplacement = held < (this.#state.routing.routeCounts.get(principal) ?? 0);
    const reserve = principal === "" || this.#options.isAdmin === true || isReplacement ? 0 : reserveFor(held, MAX_ROUTES);
    return this.#total >= MAX_ROUTES - reserve ? `the owner's share of the cluster's ${MAX_ROUTES} routes, which are nearly used up` : undefined;
  }

  #checkCertificate({ principal, route: { host, tls } }: Candidate): void {
    if (typeof tls !== "object") return;
    const value = readSecret(this.#state, { principal }, tls.secret);
    const { deferLaunchCheck = (check: () => void): void => check() } = this.#options;
    deferLaunchCheck(() => requireCertificate(tls.secret, value, host!));
  }

  #warn(message: string): void {
    if (this.warnings.length < MAX_WARNINGS) this.warnings.push(message);
  }
}

/** Completes the routes from labels with the service ports that were assigned. Of two equal routes, the first one stays. */
export function withServicePorts(app: App): App {
  if (app.labelRoutes === undefined) return app;
  const complete = (route: Route): Route => (route.publicPort === 0 ? { ...route, publicPort: app.ports[route.portIndex!]!.servicePort } : route);
  const routes = app.labelRoutes.map(complete).filter(({ publicPort }) => publicPort !== 0);
  return { ...app, labelRoutes: Array.from(Map.groupBy(routes, routeKey).values(), ([first]) => first!) };
}
