/** The step of `mesarch setup` that enables the cluster network. */
import { rangeConflict } from "../../agent/networks/cluster/ranges.ts";
import { readRouteTable } from "../../agent/networks/host-routes.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { defaultRange } from "../cluster-network.ts";
import { adminClient } from "./daemons.ts";
import type { Host, Step } from "./host.ts";
import { readRecord } from "./record.ts";

/** Returns the range to enable, if any. By default only a new cluster gets one, and not with --root, which leaves the host as it is. */
export async function networkRangeFor(host: Host, requested: string | undefined, isNewCluster: boolean): Promise<string | undefined> {
  if (requested === "none") return undefined;
  if (requested !== undefined) {
    const conflict = rangeConflict(requested, await readRouteTable());
    if (conflict !== undefined) throw new MesarchError("invalid", conflict, { remedy: "Choose another --network-range." });
    return requested;
  }
  if (!isNewCluster || host.paths.root !== "/") return (await readRecord(host.paths))?.pendingNetwork;
  const range = await defaultRange();
  if (range === undefined) host.note("No default range is free for the cluster network. Choose one later: mesarch network enable --range CIDR");
  return range;
}

export function networkStep(host: Host, identity: string, range: string): Step {
  return {
    title: `Enable the cluster network with the range ${range}`,
    async run() {
      using operator = await adminClient(host, identity);
      const { network } = await host.until("a leader", "master", () => operator.status());
      host.note(`  ${await operator.enableNetwork({ ...network?.settings, range })}`);
      await host.withRecord({ ...(await readRecord(host.paths)), pendingNetwork: undefined, pendingAccess: undefined }).writeRecord();
    },
  };
}
