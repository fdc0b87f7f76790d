/** Finds the protections that a definition states, but would not get. `apply` refuses them, and `doctor` names the stored ones. */
import { parameterValues } from "../../../core/model/containers/container-requests.ts";
import { CLUSTER_NETWORK } from "../../../core/model/network/cluster-network.ts";
import { BRIDGE } from "../../../core/model/network/networks.ts";
import type { Field } from "../../common/documents/field.ts";
import type { App } from "./app.ts";
import { fieldAt } from "./field-paths.ts";
import { hasOwnAddress, isOnHostNetwork } from "./isolation.ts";
import { limits } from "./limits.ts";
import { type Bypass, routeBypasses } from "./route-bypasses.ts";
import { type Route, routeKey, routesOf } from "./routes.ts";

export interface ProtectionGap {
  readonly field: "routes" | "allowFrom" | "outbound";
  /** The route that leads around a protection. */
  readonly route?: Route;
  /** It follows the name of the field or the route. */
  readonly message: string;
  readonly remedy: string;
}

/** Isolation covers these. `default` is Docker's name for the bridge. */
const ISOLATED_NETWORKS: ReadonlySet<string> = new Set([CLUSTER_NETWORK, BRIDGE, "default"]);

export function protectionGaps(app: App): ProtectionGap[] {
  return [...routeBypasses(app).map(gapOf), ...isolationGaps(app)];
}

/** One line without a final period. */
export function describeGap({ field, route, message }: ProtectionGap): string {
  return `${route === undefined ? field : `the route ${routeKey(route)}`} ${message}`;
}

/**
 * Throws `DocumentError` for the first gap of `app`, which was read from `document`.
 *
 * @param stored the service's current definition. A partial update, such as a scaling, may keep its gaps in the fields that it omits.
 */
export function refuseProtectionGaps(document: Field, app: App, stored?: App): void {
  const gaps = protectionGaps(app);
  const inherited = new Set(stored !== undefined && gaps.some(({ field }) => !document.has(field)) ? protectionGaps(stored).map(describeGap) : []);
  for (const gap of gaps) {
    const field = fieldAt(document, gap.field);
    if (field !== undefined) (gap.route ? field.list(limits.routes)[routesOf(app).indexOf(gap.route)]! : field).refuse(gap.message, gap.remedy);
    if (!inherited.has(describeGap(gap))) document.refuse(describeGap(gap), gap.remedy);
  }
}

function gapOf({ route, guarded, path }: Bypass): ProtectionGap {
  const protection = [guarded.basicAuth && "password", guarded.allow && "allow list"].filter(Boolean).join(" and ");
  const seesRequests = route.host !== undefined && route.tls !== "passthrough";
  const way = seesRequests ? `${route.host}${path || "/"} reaches the same content` : "it forwards whole connections to the same port";
  const sibling = seesRequests && path !== (route.path ?? "") ? `, or add a route for ${route.host}${path} that has it` : "";
  const protect = seesRequests || guarded.basicAuth === undefined ? `Give this route that protection${sibling}` : "Let it lead to another port";
  return {
    field: "routes",
    route,
    message: `leads around the ${protection} of the route ${routeKey(guarded)}, because ${way}`,
    remedy: `${protect}. If this route is meant to be open, add open: true.`,
  };
}

export function isolationGaps(app: App): ProtectionGap[] {
  const remedy = `Remove it, or run the service only in the network ${CLUSTER_NETWORK}.`;
  const gapsIn = (place: string, ...fields: readonly ("allowFrom" | "outbound")[]): ProtectionGap[] =>
    fields.filter((field) => app[field] !== undefined).map((field) => ({ field, message: `has no effect ${place}`, remedy }));
  if (isOnHostNetwork(app)) return gapsIn("on the host's network", "allowFrom", "outbound");
  // A container without a network does get what `outbound: false` promises.
  if (!hasOwnAddress(app)) return gapsIn("without a network", "allowFrom");
  const override = parameterValues(app.container?.docker?.parameters, "network").at(-1);
  const networks = override === undefined ? app.networks.map(({ name = BRIDGE }) => name) : [override];
  const others = networks.filter((name) => !ISOLATED_NETWORKS.has(name));
  if (others.length === 0) return [];
  const place = `in the network ${others[0]}, which is never isolated`;
  // Connections can leave through any one network, but `allowFrom` still admits clients in an isolated one.
  return others.length < networks.length ? gapsIn(place, "outbound") : gapsIn(place, "allowFrom", "outbound");
}
