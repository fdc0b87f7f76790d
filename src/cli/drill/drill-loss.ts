/** Finds out whether a drill takes the last standby or etcd's quorum. */
import type { DrillKind } from "../../core/model/drill-report.ts";
import { hostOf } from "../../core/model/network/host-port.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import { lossWarning, readRedundancy } from "../spare-masters.ts";

/** `agentIds` names the hosts that a custom fault takes down. Each master is assumed to share its host with a member of etcd, as after `setup`. */
export async function drillWarning(operator: OperatorClient, kind: DrillKind, agentIds: readonly string[]): Promise<string | undefined> {
  if (kind === "handover" || kind === "agent-restart") return undefined;
  const redundancy = await readRedundancy(operator);
  // Without a standby, these kinds are refused.
  if (kind !== "custom") return redundancy.masters < 2 ? undefined : lossWarning("this drill", redundancy, { masters: 1, members: 0 });
  if (agentIds.length === 0) return lossWarning("a fault of a master's host", redundancy, { masters: 1, members: 1 });
  const agents = (await operator.agents()).filter(({ id }) => agentIds.includes(id));
  const hosts = new Set(agents.flatMap(({ record }) => [hostOf(record?.address ?? ""), record?.info?.hostname]));
  const count = (await operator.masters()).filter(({ address }) => hosts.has(hostOf(address))).length;
  return lossWarning("this drill", redundancy, { masters: count, members: count });
}
