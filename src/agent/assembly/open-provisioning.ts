/** Opens what containers need besides the runtime: images, networks and shared memory. */
import type { HostActivity } from "../reporting/mesos-metrics.ts";
import { Provisioner } from "../runs/provisioner.ts";
import { HostChecks } from "../health-checks/checks.ts";
import { findHostUser } from "../containers/host/account.ts";
import { MountedGroupIpc } from "../containers/oci/group-ipc.ts";
import { withOwners } from "../containers/oci/loopback-owners.ts";
import { relayingRuns } from "../runs/loopback-ports.ts";
import { reachesForwarder } from "../names/container-path.ts";
import type { Forwarder } from "../names/forwarder.ts";
import { openImages } from "../images/images.ts";
import { NetworkProbe } from "../networks/cluster/probe.ts";
import { type FirewallWatchOptions, watchFirewall } from "../networks/firewall-repair.ts";
import { withIsolation } from "../networks/isolation/wrappers.ts";
import { openNameFiles } from "../networks/name-files.ts";
import { openNetworks } from "../networks/networks.ts";
import type { Images } from "../../core/interfaces/images.ts";
import type { JoinedNetworks } from "../../core/interfaces/networks.ts";
import type { Assembly } from "./assembly.ts";
import type { HostFirewall } from "./open-firewall.ts";
import { openGroupTables } from "./open-group-tables.ts";
import type { TaskHost } from "./open-task-host.ts";
import type { ClusterNetwork } from "./open-cluster-network.ts";
import { peerBlobReader } from "../../api/grpc/image-client.ts";
import { outsideContainers } from "../../api/grpc/outside-containers.ts";
import { identityCredentials } from "../../security/channel-credentials.ts";

export interface Provisioning {
  readonly provisioner: Provisioner;
  /** Undefined if this host cannot run containers. */
  readonly images: Images | undefined;
  readonly checks: HostChecks;
  /** Restores the firewall rules of running containers from now on. Call it once the agent has recovered. */
  readonly startFirewallWatch: () => void;
}

export async function openProvisioning(
  assembly: Assembly,
  { runtime, containers, controlGroups }: TaskHost,
  activity: HostActivity,
  forwarder: Forwarder,
  cluster: ClusterNetwork,
  { forwarding, monitors }: HostFirewall,
): Promise<Provisioning> {
  const { options, paths, scope, clock, log, agent, services } = assembly;
  const material = options.security?.material;
  const { connections } = cluster.isolation;
  const images =
    runtime &&
    (await scope.start(async () =>
      openImages({
        ...options.images,
        directory: paths.images,
        services,
        connections,
        freeShare: options.diskFreeShare,
        readPeer: peerBlobReader(material && outsideContainers(identityCredentials({ log, material, server: "agent" }), connections)),
        onProgress: (image, line) => log.info(`container image ${line}`, { image }),
        unheldBytes: (device) => agent.spaceGuard?.unheldBytes(device) ?? 0,
        onPulled: (durationMs) => activity.pullTimes.add(durationMs),
        onPruneError: (error) => log.warn("cannot remove unused images", { error }),
      }),
    ));
  agent.images = images;
  const networks = openNetworks({ ...options.networks, directory: paths.networks, cluster: cluster.configuration, forwarding });
  const isolated = withIsolation(networks, cluster.isolation.rules);
  const nameFiles = openNameFiles({
    defaults: options.dnsDefaults,
    hostIp: options.ip,
    forwarderFor: (joined) => forwarder.addressFor(joined),
    onUnreachableServers: (substitutes) => log.warn("containers cannot reach this host's name servers; set --default-container-dns", { substitutes }),
  });
  const resolves = async (joined: JoinedNetworks): Promise<boolean | undefined> => {
    if (!forwarder.isInUse) return undefined;
    const address = await forwarder.addressFor(joined);
    return address !== undefined && reachesForwarder({ namespace: joined.namespace, address, unboundDirectory: paths.unbound }, scope.signal);
  };
  agent.networkProbe = runtime && (await scope.start(async () => new NetworkProbe({ networks: isolated, resolves, isPeer: cluster.isPeer, clock })));
  const checks = new HostChecks({
    commands: containers,
    connections,
    clock,
    agentHosts: [options.ip, options.advertiseHost],
    namespaceOf: (runId) => networks.namespaceOf(runId),
    onTrouble: (error) => log.warn("cannot run a task's check", { error }),
  });
  const provisioner = new Provisioner({
    isolation: options.isolation,
    findUser: findHostUser,
    address: agent.address,
    groupIpc: runtime && new MountedGroupIpc(paths.ipc),
    images,
    networks: runtime && isolated,
    groupTables: runtime && (await openGroupTables(assembly, forwarder)),
    nameFiles,
    withPortOwners: (relay, runId) =>
      withOwners(relay, runId, { runs: relayingRuns(agent.agent!.state), processesIn: (id) => controlGroups?.processesIn(id) ?? [] }),
  });
  const firewall: FirewallWatchOptions = {
    repair: (signal) => networks.repairFirewall(signal, monitors.nftables),
    clock,
    onRestored: (containers) => log.info("restored the firewall rules of running containers", { containers }),
    onError: (error) => log.warn("cannot restore the firewall rules of running containers; retrying", { error }),
  };
  const startFirewallWatch = (): void => {
    if (runtime !== undefined) scope.run((signal) => watchFirewall(firewall, signal));
  };
  return { provisioner, images, checks, startFirewallWatch };
}
