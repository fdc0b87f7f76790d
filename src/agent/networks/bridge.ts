/** The built-in network `bridge`, which needs no configuration. It provides private addresses and port mappings from the host. */
import { MesarchError } from "../../util/base/errors.ts";
import { BRIDGE } from "../../core/model/network/networks.ts";
import type { NetworkConfiguration } from "./configurations.ts";
import type { Attachment } from "./plugins.ts";
import { runExclusively, type ExclusiveRunOptions } from "../util/run-exclusively.ts";
import { parseRange } from "../../core/model/network/cluster-network.ts";
import { defaultRouteDevices, type HostRoute, parseRoutes, readRouteTable, routesInto } from "./host-routes.ts";
import { runTool } from "./tools.ts";

const DEVICE = "mesarch0";
const ETHERNET_MTU = 1_500;
/** The candidate subnets, in order of preference. Each has 65,534 addresses. */
const SUBNETS = ["172.30.0.0/16", "172.29.0.0/16", "172.28.0.0/16", "10.203.0.0/16", "10.137.0.0/16", "192.168.0.0/16"];

/** Rejects with `refused` if every candidate subnet overlaps a route of this host. */
export async function bridgeNetwork(): Promise<NetworkConfiguration> {
  const routes = await readRouteTable();
  const subnet = freeSubnet(routes);
  if (subnet === undefined) {
    throw new MesarchError("refused", `this host's routes overlap every subnet available for the network "${BRIDGE}"`, {
      remedy: "Configure a network with this name in the --network-cni-config-dir directory.",
    });
  }
  const ipam = { type: "host-local", ranges: [[{ subnet }]], routes: [{ dst: "0.0.0.0/0" }] };
  return {
    name: BRIDGE,
    cniVersion: "1.0.0",
    cniVersions: ["0.4.0", "1.0.0"],
    plugins: [{ type: "bridge", bridge: DEVICE, ipMasq: true, hairpinMode: true, mtu: await uplinkMtu(routes), ipam }, { type: "firewall" }],
  };
}

/** A larger MTU than that of the host's uplink makes TLS hang wherever ICMP is filtered. */
async function uplinkMtu(routes: string): Promise<number> {
  const mtuOf = async (device: string): Promise<number> => Number(/ mtu (\d+)/.exec(await runTool(["ip", "link", "show", "dev", device]))?.[1]);
  const mtus = await Promise.all(defaultRouteDevices(routes).map((device) => mtuOf(device).catch(() => NaN)));
  return Math.min(ETHERNET_MTU, ...mtus.filter(Number.isFinite));
}

/**
 * Allows inbound connections to mapped ports. On a host that drops forwarded packets by default, such as one with Docker, the `firewall`
 * plugin allows only replies. If the CNI-ADMIN chain does not exist, the rule is not needed.
 */
export async function allowPublishedPorts(attachments: readonly Attachment[], runOptions: ExclusiveRunOptions): Promise<void> {
  if (!attachments.some(publishesOnBridge)) return;
  const rule = `CNI-ADMIN -o ${DEVICE} -m conntrack --ctstate DNAT -j ACCEPT`;
  await runExclusively(runOptions, "sh", "-c", `iptables -w -C ${rule} || iptables -w -A ${rule}`);
}

export function publishesOnBridge({ network, wanted }: Attachment): boolean {
  return wanted.ports.length > 0 && network.plugins[0]?.["bridge"] === DEVICE;
}

/** Returns the bridge's current subnet, or else one that overlaps no route of the host. `routes` is the text of /proc/net/route. */
export function freeSubnet(routes: string): string | undefined {
  const taken = parseRoutes(routes);
  const routesTo = (subnet: string): HostRoute[] => routesInto(parseRange(subnet)!, taken);
  const isOwn = (subnet: string): boolean => routesTo(subnet).some(({ device }) => device === DEVICE);
  return SUBNETS.find(isOwn) ?? SUBNETS.find((subnet) => routesTo(subnet).length === 0);
}
