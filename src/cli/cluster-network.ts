/** The default range of the cluster network, for `mesarch setup` and `mesarch network enable`. */
import { chooseRange } from "../agent/networks/cluster/ranges.ts";
import { readRouteTable } from "../agent/networks/host-routes.ts";

/** Returns undefined if this host's routes overlap every candidate, or cannot be read. */
export function defaultRange(): Promise<string | undefined> {
  return readRouteTable().then(chooseRange, () => undefined);
}
