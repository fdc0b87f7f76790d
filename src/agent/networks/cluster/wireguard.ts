/**
 * The WireGuard device that carries an encrypted tunnel (section 26). It is the only link of a network namespace of its own:
 *
 *     host        mesarch-vx                                     UDP socket of WireGuard ── the other hosts
 *                     │                                                   │
 *     namespace   UDP socket of VXLAN ── mesarch-wg, with the first address of the subnet
 *
 * A device keeps its socket in the namespace in which it was created. So VXLAN packets have no way in or out but WireGuard, and
 * nothing on the host has a route into WireGuard. Neither depends on a firewall rule.
 */
import { rm, stat, writeFile } from "node:fs/promises";
import type { Membership } from "../../../core/interfaces/network-host.ts";
import { addressText, type Routes } from "../../../core/model/network/cluster-network.ts";
import { searchPath } from "../../../util/programs/environment.ts";
import { isNamespace } from "../namespace.ts";
import { findPlugin } from "../plugins.ts";
import { runTool, type VerifiedListings } from "../tools.ts";
import { deleteTunnel, VXLAN_BYTES } from "./devices.ts";

const DEVICE = "mesarch-wg";

/** Returns why this host cannot encrypt the cluster network, or undefined if it can. */
export async function encryptionObstacle(): Promise<string | undefined> {
  if (process.platform !== "linux" || process.geteuid?.() !== 0) return "it does not run as root on Linux";
  if ((await findPlugin("ip", searchPath())) === undefined) return "the host lacks the package iproute2";
  if ((await findPlugin("wg", searchPath())) === undefined) return "the host lacks the package wireguard-tools";
  try {
    // The device ends with this temporary namespace.
    await runTool(`unshare --net ip link add ${DEVICE} type wireguard`);
    return undefined;
  } catch (error) {
    const { message } = error as Error;
    return /unknown device type|not supported/i.test(message)
      ? "the host's kernel lacks WireGuard"
      : `it cannot create a WireGuard device: ${message}`;
  }
}

/** Returns the path of the namespace. Like the devices, it outlives the agent process and ends with a reboot. */
export async function ensureWireGuard({ settings, subnet }: Membership, tunnelMtu: number): Promise<string> {
  const namespace = await namespacePath();
  if (!(await isNamespace(namespace))) {
    // The tunnel's socket would stay in an earlier namespace.
    await deleteTunnel();
    await writeFile(namespace, "", { mode: 0o600 });
    await runTool(`unshare --net=${namespace} true`);
  }
  if (!(await hasDevice(namespace))) await runTool(`ip link add ${DEVICE} netns ${namespace} type wireguard`);
  await runTool(`nsenter --net=${namespace} ip -batch -`, [
    "link set lo up",
    `address replace ${addressText(subnet)}/32 dev ${DEVICE}`,
    `link set ${DEVICE} mtu ${tunnelMtu + VXLAN_BYTES} up`,
    `route replace ${settings.range} dev ${DEVICE}`,
  ]);
  return namespace;
}

/** Keeps the sessions with the peers that stay. The private key goes through a pipe, because `wg` cannot open the socket that Node provides. */
export async function ensureKeys(namespace: string, configuration: () => readonly string[], verified: VerifiedListings): Promise<void> {
  const list = async (): Promise<string> => withoutCounters(await runTool(`nsenter --net=${namespace} wg show ${DEVICE} dump`));
  if ((await list()) === verified.get(DEVICE)) return;
  await runTool(["nsenter", `--net=${namespace}`, "sh", "-c", `cat | wg syncconf ${DEVICE} /dev/stdin`], configuration());
  verified.set(DEVICE, await list());
}

/** Returns the lines of a configuration for `wg`. It omits a peer without a key, with which the kernel then exchanges nothing. */
export function wireGuardConfiguration({ settings, publicKeys }: Membership, peers: Routes, privateKey: string): string[] {
  const lines = ["[Interface]", `PrivateKey = ${privateKey}`, `ListenPort = ${settings.port}`];
  for (const [subnet, endpoint] of peers) {
    const key = publicKeys?.get(subnet);
    if (key === undefined) continue;
    lines.push("[Peer]", `PublicKey = ${key}`, `Endpoint = ${addressText(endpoint)}:${settings.port}`, `AllowedIPs = ${addressText(subnet)}/32`);
  }
  return lines;
}

/** Also deletes the tunnel that runs inside it. The port is free afterwards. */
export async function removeWireGuard(): Promise<void> {
  const namespace = await namespacePath();
  if (await isNamespace(namespace)) {
    // The kernel would delete both with the namespace, but only some time later.
    await deleteTunnel();
    if (await hasDevice(namespace)) await runTool(`nsenter --net=${namespace} ip link delete ${DEVICE}`);
    await runTool(`umount --lazy ${namespace}`);
  }
  await rm(namespace, { force: true });
}

/** Network namespaces may share /run. */
async function namespacePath(): Promise<string> {
  return `/run/mesarch-tunnel-${(await stat("/proc/self/ns/net")).ino}`;
}

async function hasDevice(namespace: string): Promise<boolean> {
  return (await runTool(`nsenter --net=${namespace} ip -oneline link show`)).includes(` ${DEVICE}: `);
}

/** The columns after a peer's addresses change with its traffic. */
function withoutCounters(dump: string): string {
  const lines = dump.split("\n");
  return lines.map((line) => line.split("\t", 4).join(" ")).join("\n");
}
