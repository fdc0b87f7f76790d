/** Opens the agent's part of the cluster network. It changes nothing on the host unless the cluster has enabled the network. */
import type { PathResult } from "../../core/model/cluster-network.ts";
import { NetworkMember } from "../network-member.ts";
import { VxlanHost } from "../networks/cluster/vxlan-host.ts";
import type { NetworkConfiguration } from "../networks/configurations.ts";
import type { Assembly } from "./assembly.ts";
import type { TaskHost } from "./open-task-host.ts";

export interface ClusterNetwork {
  readonly member: NetworkMember;
  /** Waits for the agent's subnet. Rejects as `NetworkMember.ready` does. */
  readonly configuration: () => Promise<NetworkConfiguration>;
  readonly testPaths: () => Promise<PathResult[]>;
}

export async function openClusterNetwork({ options, paths, scope, clock, log, agent }: Assembly, { runtime }: TaskHost): Promise<ClusterNetwork> {
  const { ip, networks } = options;
  const host = await VxlanHost.open({ file: paths.clusterNetwork, ip, plugins: networks.plugins, runsContainers: runtime !== undefined, clock });
  const member = new NetworkMember(host, clock, log);
  scope.defer(async () => {
    if (agent.agent?.left?.reason !== "gone") return;
    await host.apply(undefined).catch((error: unknown) => log.warn("cannot remove the cluster network from this host", { error }));
  });
  return { member, configuration: () => member.ready(scope.signal).then(() => host.configuration()), testPaths: () => host.testPaths() };
}
