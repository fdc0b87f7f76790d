/**
 * Creates the bridges of the built-in networks. The CNI plugin would do so, but as a gateway it also sets the global `ip_forward`,
 * which makes the host a router between all its interfaces.
 */
import { heldMessage } from "../../core/model/network/address-holds.ts";
import { addressText, type AddressRange, contains, parseAddress } from "../../core/model/network/cluster-network.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { NetworkConfiguration } from "./configurations.ts";
import { firewallObstacle, hasNativeFilter } from "./firewall/firewall.ts";
import type { Forwarding } from "./firewall/forwarding.ts";
import { runTool } from "./tools.ts";

interface OwnBridge {
  readonly device: string;
  readonly subnet: AddressRange;
}

/** Arguments: the device, its MAC address, and its address. The MAC address is fixed, because it would otherwise follow the ports. */
const ENSURE_BRIDGE = `
  [ -e "/proc/sys/net/ipv4/conf/$1" ] || ip link add "$1" address "$2" type bridge || [ -e "/proc/sys/net/ipv4/conf/$1" ] || exit
  printf '%s\\n' "address replace $3 broadcast + dev $1" "link set $1 up" | ip -batch -`;

export function ownBridgeOf({ plugins: [first] }: NetworkConfiguration): OwnBridge | undefined {
  const { type, bridge, isGateway, ipam } = first!;
  if (type !== "bridge" || (bridge !== "mesarch0" && bridge !== "mesarch1") || isGateway !== undefined) return undefined;
  const [address = "", length] = String((ipam as { ranges?: { subnet?: unknown }[][] } | undefined)?.ranges?.[0]?.[0]?.subnet).split("/");
  const start = parseAddress(address);
  return start === undefined ? undefined : { device: bridge, subnet: { start, size: 2 ** (32 - Number(length)) } };
}

/** Splits the range of a built-in network around these addresses. It leaves other networks as they are. Throws `unavailable`. */
export function withoutAddresses(network: NetworkConfiguration, excluded: readonly string[] = []): NetworkConfiguration {
  const subnet = ownBridgeOf(network)?.subnet;
  const gaps = excluded.flatMap((text) => parseAddress(text) ?? []).filter((address) => subnet !== undefined && contains(subnet, address));
  if (subnet === undefined || gaps.length === 0) return network;
  const [first, ...others] = network.plugins;
  const ipam = first!["ipam"] as { readonly ranges: readonly (readonly object[])[] };
  // The gateway and the broadcast address enclose those of the containers.
  const bounds = [subnet.start + 1, ...gaps.sort((a, b) => a - b), subnet.start + subnet.size - 1];
  const parts = bounds.slice(1).flatMap((next, index) => {
    const [start, end] = [bounds[index]! + 1, next - 1];
    return start > end ? [] : [{ ...ipam.ranges[0]![0], rangeStart: addressText(start), rangeEnd: addressText(end) }];
  });
  if (parts.length === 0) throw new MesarchError("unavailable", heldMessage(`every free address of the network ${network.name}`));
  return { ...network, plugins: [{ ...first!, ipam: { ...ipam, ranges: [parts] } }, ...others] };
}

/** Returns the configuration to join with. It leaves other networks as they are. Rejects with `refused` or `unavailable`. */
export async function prepareOwnBridge(network: NetworkConfiguration, forwarding: Forwarding): Promise<NetworkConfiguration> {
  const bridge = ownBridgeOf(network);
  if (bridge === undefined) return network;
  const obstacle = await firewallObstacle();
  if (obstacle !== undefined) {
    throw new MesarchError("refused", `this agent cannot provide container networks, because ${obstacle}`, { remedy: "Use the host's network." });
  }
  const gateway = addressText(bridge.subnet.start + 1);
  const mac = ["02", "6e", ...gateway.split(".").map((byte) => Number(byte).toString(16).padStart(2, "0"))].join(":");
  try {
    await runTool(["sh", "-c", ENSURE_BRIDGE, "sh", bridge.device, mac, `${gateway}/${32 - Math.log2(bridge.subnet.size)}`]);
    await forwarding.ensure();
    // The plugin `firewall` fails on a table that iptables cannot read. `doctor` names the rules that such a table needs.
    return (await hasNativeFilter()) ? { ...network, plugins: network.plugins.filter(({ type }) => type !== "firewall") } : network;
  } catch (cause) {
    throw new MesarchError("unavailable", `cannot set up the bridge ${bridge.device}: ${(cause as Error).message}`, { cause });
  }
}
