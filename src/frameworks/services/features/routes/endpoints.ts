/** The endpoints for routes, grants, the ACME settings, and the decision after a restore of etcd. */
import { generateKeyPairSync, X509Certificate } from "node:crypto";
import { MesarchError, type User } from "../../../../sdk/index.ts";
import type { Field, Fields } from "../../../common/documents/field.ts";
import { json, jsonList, type Routes } from "../../../common/routes.ts";
import { FEED_PATH } from "../../../routing/feed.ts";
import { resolveId } from "../../definitions/ids.ts";
import { disableAcme, enableAcme, requestRenewal } from "./machine/acme-orders.ts";
import { forgetIngress, lateIngressHosts } from "./machine/ingresses.ts";
import { restoreView } from "./machine/leftovers.ts";
import { nextAttempt } from "./machine/order-schedule.ts";
import { acceptRestore } from "../../machine/tasks/restores.ts";
import { acmeView, grantViews, routeViews, viewsWithIngresses } from "./machine/route-views.ts";
import type { AcmeRecord } from "./machine/routing-records.ts";
import { RoutingState } from "./machine/routing-state.ts";
import type { State } from "../../machine/state.ts";
import type { RenewalView, RouteView } from "../../views.ts";
import { type ApiContext, isAdmin, maySeeAll, visibleServices } from "../../api/access.ts";
import { giveGrant, withdrawGrant } from "./grant-changes.ts";
import { bodyOf } from "../../api/requests.ts";
import { routingTable } from "./table-endpoint.ts";
import { recorded } from "../../recorded.ts";

const MAX_ROOTS_LENGTH = 32 * 1024;

export const routingRoutes: Routes<ApiContext> = {
  [`GET ${FEED_PATH}`]: routingTable,
  // `id` may be repeated, to list only the routes of those services.
  "GET /mesarch/v1/routes": async (context, { user, query }) => {
    const visible = await visibleServices(context, user, query.has("id") ? query.getAll("id").map((id) => resolveId(id)) : undefined);
    const late = query.get("lateIngresses");
    const plainViews = query.get("ingresses") === "true" ? viewsWithIngresses : routeViews;
    const views = (state: State, id: string): RouteView[] | undefined =>
      late === "true" || late === "absent" ? viewsWithLateIngresses(state, id, late === "absent") : plainViews(state, id);
    return jsonList(visible.values().flatMap(({ id }) => context.services.machine.read((state) => views(state, id)) ?? []));
  },
  "GET /mesarch/v1/grants": async ({ services }, { user }) => {
    const seesAll = await maySeeAll(user);
    return jsonList(services.machine.read(grantViews).filter(({ principal }) => seesAll || principal === user.principal));
  },
  "PUT /mesarch/v1/grants/:target": async ({ services }, request, target) => {
    await requireAdmin(request.user, "grant domains and ports");
    const principal = (await bodyOf(request)).object((fields) => fields.require("principal").string());
    const routes = request.query.get("routes");
    const warnings = await giveGrant(services.machine, target, principal, routes);
    // Clients up to 0.3.0 do not send the parameter, and expect no body.
    return routes === null || warnings.length === 0 ? { status: 204 } : json({ warnings });
  },
  "DELETE /mesarch/v1/grants/:target": async ({ services }, { user, query }, target) => {
    await requireAdmin(user, "remove grants");
    await withdrawGrant(services.machine, target, query.get("routes"));
    return { status: 204 };
  },
  "GET /mesarch/v1/accept-restore": async ({ services }, { user }) => {
    if (!(await maySeeAll(user))) await requireAdmin(user, "see what a restore has left over");
    return json(services.machine.read(restoreView));
  },
  "POST /mesarch/v1/accept-restore": async ({ services }, { user }) => {
    await requireAdmin(user, "accept a restore");
    await services.machine.command(recorded(() => [{ action: "route.accept-restore", subject: "cluster" }], acceptRestore));
    return { status: 204 };
  },
  "DELETE /mesarch/v1/ingresses/:host": async ({ services }, { user }, host) => {
    await requireAdmin(user, "forget an ingress");
    await services.machine.command(
      recorded(
        () => [{ action: "route.forget-ingress", subject: host }],
        (state) => forgetIngress(state, host),
      ),
    );
    return { status: 204 };
  },
  "GET /mesarch/v1/acme": async ({ services }, { user }) => {
    await requireAdmin(user, "read the ACME settings");
    return json(services.machine.read(acmeView));
  },
  "PUT /mesarch/v1/acme": async ({ services }, request) => {
    await requireAdmin(request.user, "change the ACME settings");
    const settings = (await bodyOf(request)).object(readAcme);
    const accountKey = generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey.export({ type: "pkcs8", format: "pem" }).toString();
    await services.machine.command(
      recorded(
        () => [{ action: "route.enable-acme", subject: "cluster" }],
        (state) => enableAcme(state, { ...settings, accountKey }),
      ),
      true,
    );
    return { status: 204 };
  },
  "POST /mesarch/v1/acme/renew/:host": async ({ services }, { user }, name) => {
    const { read, command } = services.machine;
    const host = name.toLowerCase();
    const ownerIn = (state: State): string | undefined => state.of(RoutingState).names.get(host)?.principal;
    const principal = read(ownerIn);
    const notFound = new MesarchError("not_found", "none of your routes has this host name", { remedy: "See mesarch route list." });
    if (principal === undefined || (await user.may("view", [{ owner: { principal } }]))[0] !== true) throw notFound;
    await user.require("change", { owner: { principal } });
    const renewal = await command((state): RenewalView => {
      // The name may have passed to another owner while the masters were asked.
      if (ownerIn(state) !== principal) throw notFound;
      recorded(
        () => [{ action: "route.renew", subject: host, owner: principal }],
        () => requestRenewal(state, host),
      )(state);
      const { at, obstacle } = nextAttempt(state, host);
      return { nextOrderAt: at, obstacle };
    });
    return json(renewal);
  },
  "DELETE /mesarch/v1/acme": async ({ services }, { user }) => {
    await requireAdmin(user, "change the ACME settings");
    await services.machine.command(recorded(() => [{ action: "route.disable-acme", subject: "cluster" }], disableAcme));
    return { status: 204 };
  },
};

async function requireAdmin(user: User, action: string): Promise<void> {
  if (!(await isAdmin(user))) throw new MesarchError("refused", `principal '${user.principal}' may not ${action}`, { remedy: "Ask an admin." });
}

function readAcme(fields: Fields): Omit<AcmeRecord, "id" | "accountKey"> {
  const directory = fields.require("directory");
  if (URL.parse(directory.string(512))?.protocol !== "https:")
    directory.refuse("is not an HTTPS URL", "Use the URL of the authority's ACME directory.");
  const email = fields.nonEmpty("email");
  if (email && !/^[^\s@]+@[^\s@]+$/.test(email.string(254))) email.refuse("is not an email address", "Correct it, or leave it out.");
  const roots = fields.get("trustedRoots");
  return { directory: directory.string(), email: email?.string(), trustedRoots: roots && readRoots(roots) };
}

function readRoots(field: Field): string {
  const pem = field.string(MAX_ROOTS_LENGTH);
  try {
    void new X509Certificate(pem);
    return pem;
  } catch {
    return field.refuse("has no certificate in PEM", "Use the root certificate of the authority's HTTPS server.");
  }
}

function viewsWithLateIngresses(state: State, serviceId: string, onlyAbsent: boolean): RouteView[] | undefined {
  const lateIngresses = lateIngressHosts(state, serviceId, onlyAbsent);
  return routeViews(state, serviceId)?.map((view) => ({ ...view, lateIngresses }));
}
