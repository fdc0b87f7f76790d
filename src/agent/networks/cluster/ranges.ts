/** Keeps the range of the cluster network apart from the networks that a host already uses. */
import { parseRange } from "../../../core/model/network/cluster-network.ts";
import { type HostRoute, parseRoutes, routesInto, routeText } from "../host-routes.ts";
import { BRIDGE_DEVICE, isDiscardRoute, TUNNEL_DEVICE } from "./devices.ts";

/** In order of preference. None overlaps a subnet of the network `bridge`. */
const RANGES = ["10.208.0.0/12", "10.176.0.0/12", "100.80.0.0/12", "172.24.0.0/14"];

const isOwn = (route: HostRoute): boolean => route.device === TUNNEL_DEVICE || route.device === BRIDGE_DEVICE || isDiscardRoute(route);

/** Returns the range that the host's tunnel already has, or else one that overlaps no route. `table` is the text of /proc/net/route. */
export function chooseRange(table: string): string | undefined {
  const routes = parseRoutes(table);
  const present = routes.find(({ device, hasGateway }) => device === TUNNEL_DEVICE && !hasGateway);
  return present === undefined ? RANGES.find((range) => routesInto(parseRange(range)!, routes).every(isOwn)) : routeText(present);
}

/** A wider route through a gateway, such as 10.0.0.0/8, is no conflict: an admin may have set a part of it aside. */
export function rangeConflict(text: string, table: string): string | undefined {
  const range = parseRange(text)!;
  const route = routesInto(range, parseRoutes(table)).find((each) => !isOwn(each) && (!each.hasGateway || each.size <= range.size));
  return route && `the range ${text} overlaps the host's route ${routeText(route)} on ${route.device}`;
}
