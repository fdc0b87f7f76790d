/** Opens the agent's part of the cluster network. It changes nothing on the host unless the cluster has enabled the network. */
import type { PathResult } from "../../core/model/cluster-network.ts";
import { isLoopback } from "../../core/model/host-port.ts";
import { NetworkMember } from "../network-member.ts";
import { bridgeNetwork } from "../networks/bridge.ts";
import { VxlanHost } from "../networks/cluster/vxlan-host.ts";
import type { NetworkConfiguration } from "../networks/configurations.ts";
import type { Assembly } from "./assembly.ts";
import type { HostFirewall } from "./open-firewall.ts";
import type { TaskHost } from "./open-task-host.ts";

export interface ClusterNetwork {
  readonly member: NetworkMember;
  /** Waits for the agent's subnet. Rejects as `NetworkMember.ready` does. */
  readonly configuration: () => Promise<NetworkConfiguration>;
  readonly testPaths: () => Promise<PathResult[]>;
  readonly isPeer: (address: string) => boolean;
}

export async function openClusterNetwork(
  { options, paths, scope, clock, log, agent }: Assembly,
  { runtime }: TaskHost,
  { rules, forwarding }: HostFirewall,
): Promise<ClusterNetwork> {
  const { ip, networks } = options;
  const host = await VxlanHost.open({
    file: paths.clusterNetwork,
    ip,
    plugins: networks.plugins,
    runsContainers: runtime !== undefined,
    firewall: rules,
    forwarding,
    clock,
  });
  const member = new NetworkMember(host, clock, log);
  scope.defer(async () => {
    if (agent.agent?.left?.reason !== "gone") return;
    await host.apply(undefined).catch((error: unknown) => log.warn("cannot remove the cluster network from this host", { error }));
  });
  const configuration = async (): Promise<NetworkConfiguration> => {
    // A cluster on loopback, such as `mesarch dev`, has one host, whose bridge already connects all containers.
    if (isLoopback(ip) && !member.isEnabled) return bridgeNetwork();
    await member.ready(scope.signal);
    return host.configuration();
  };
  return { member, configuration, testPaths: () => host.testPaths(), isPeer: (address) => host.isPeer(address) };
}
