/** Opens the agent's part of the cluster network. It changes nothing on the host unless the cluster has enabled the network. */
import type { PathResult } from "../../core/model/network/cluster-network.ts";
import { isLoopback } from "../../core/model/network/host-port.ts";
import { NetworkMember } from "../network-member.ts";
import { bridgeNetwork } from "../networks/bridge.ts";
import { otherOwner } from "../networks/cluster/host-owner.ts";
import { VxlanHost } from "../networks/cluster/vxlan-host.ts";
import type { NetworkConfiguration } from "../networks/configurations.ts";
import { applyIsolated } from "../networks/isolation/wrappers.ts";
import type { Assembly } from "./assembly.ts";
import type { HostFirewall } from "./open-firewall.ts";
import { type OpenIsolation, openIsolation } from "./open-isolation.ts";
import type { TaskHost } from "./open-task-host.ts";

export interface ClusterNetwork {
  readonly member: NetworkMember;
  readonly isolation: OpenIsolation;
  /** Waits for the agent's subnet. Rejects as `NetworkMember.ready` does. */
  readonly configuration: () => Promise<NetworkConfiguration>;
  readonly testPaths: () => Promise<PathResult[]>;
  readonly testPath: VxlanHost["testPath"];
  readonly isPeer: (address: string) => boolean;
}

export async function openClusterNetwork(assembly: Assembly, { runtime }: TaskHost, firewall: HostFirewall): Promise<ClusterNetwork> {
  const { options, paths, scope, clock, log, agent } = assembly;
  const { rules, forwarding } = firewall;
  const { ip, networks } = options;
  const host = await VxlanHost.open({
    file: paths.clusterNetwork,
    runs: paths.networks,
    ip,
    plugins: networks.plugins,
    runsContainers: runtime !== undefined,
    firewall: rules,
    forwarding,
    monitor: firewall.monitors.devices,
    clock,
    isolate: (membership, apply): Promise<void> => applyIsolated(isolation.rules, membership, apply),
  });
  const isOwner = host.stored !== undefined && (await otherOwner(paths.clusterNetwork)) === undefined;
  const isolation = await openIsolation(assembly, firewall, isOwner ? host.stored : undefined);
  const member = new NetworkMember(host, clock, log);
  scope.defer(async () => {
    const left = agent.agent?.left;
    // A duplicate has the subnet and the key of another machine (8.22).
    if (left?.reason !== "gone" && left?.isFinal !== true) return;
    await host.apply(undefined).catch((error: unknown) => log.warn("cannot remove the cluster network from this host", { error }));
  });
  const configuration = async (): Promise<NetworkConfiguration> => {
    // A cluster on loopback, such as `mesarch dev`, has one host, whose bridge already connects all containers.
    if (isLoopback(ip) && !member.isEnabled) return bridgeNetwork();
    await member.ready(scope.signal);
    return host.configuration();
  };
  return {
    member,
    isolation,
    configuration,
    testPaths: () => host.testPaths(),
    testPath: (subnet) => host.testPath(subnet),
    isPeer: (address) => host.isPeer(address),
  };
}
