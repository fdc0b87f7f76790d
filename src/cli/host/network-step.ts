/** The step of `mesarch setup` that enables the cluster network. */
import { rangeConflict } from "../../agent/networks/cluster/ranges.ts";
import { readRouteTable } from "../../agent/networks/host-routes.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { defaultRange } from "../cluster-network.ts";
import { adminClient } from "./daemons.ts";
import type { Host, Step } from "./host.ts";
import { isForDocumentation, publicAddressesOf } from "./private-address.ts";
import { chooseProtection, type ProtectionChoice, type ProtectionOptions } from "./protection-choice.ts";
import { protectionObstacles } from "./protection-obstacles.ts";
import { type ProtectionChange, readRecord } from "./record.ts";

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

/** `range` is set if this run enables the network. */
export async function protectionFor(
  host: Host,
  options: ProtectionOptions,
  isNewCluster: boolean,
  range: string | undefined,
): Promise<ProtectionChoice> {
  const requests = [options.isolateNetwork, options.encryptNetwork];
  if (isNewCluster && range === undefined) {
    if (!requests.includes("on")) return { change: undefined, notes: [] };
    throw new MesarchError("invalid", "there will be no cluster network to isolate or encrypt", { remedy: "Choose its --network-range." });
  }
  const { encryptionObstacle } = await protectionObstacles(host.paths);
  const addresses = isNewCluster ? await publicAddressesOf(host.record.address) : [];
  const facts = { isNewCluster, isAddressPublic: addresses.length > 0, isTestNetwork: addresses.every(isForDocumentation), encryptionObstacle };
  // A change of an enabled network may have been refused. A later setup must not make it without being asked.
  const pending = range === undefined ? undefined : (await readRecord(host.paths))?.pendingProtection;
  return chooseProtection(options, facts, pending);
}

/** Without a range, it changes only the protection of a network that is already enabled. */
export function networkStep(host: Host, identity: string, range: string | undefined, protection: ProtectionChange = {}): Step {
  const { isIsolated, isEncrypted } = protection;
  const states = Object.entries({ isolated: isIsolated, encrypted: isEncrypted }).flatMap(([state, isOn]) =>
    isOn === undefined ? [] : isOn ? state : `not ${state}`,
  );
  const action = range === undefined ? "Change the cluster network" : `Enable the cluster network with the range ${range}`;
  return {
    title: states.length === 0 ? action : `${action}: ${states.join(", ")}`,
    async run() {
      using operator = await adminClient(host, identity);
      const settings = (await host.until("a leader", "master", () => operator.status())).network?.settings;
      const chosen = range ?? settings?.range;
      if (chosen === undefined) host.note("  warning: the cluster network is not enabled. Run mesarch network enable, with --isolate or --encrypt.");
      else host.note(`  ${await operator.enableNetwork({ ...settings, range: chosen, isIsolated, isEncrypted })}`);
      const done = { pendingNetwork: undefined, pendingProtection: undefined, pendingAccess: undefined };
      await host.withRecord({ ...(await readRecord(host.paths)), ...done }).writeRecord();
    },
  };
}
