/** Implements a host's part of the cluster network with the kernel's VXLAN and the CNI bridge. */
import { rm } from "node:fs/promises";
import type { Membership, NetworkHost } from "../../../core/interfaces/network-host.ts";
import {
  CLUSTER_NETWORK,
  isRoutable,
  isSubnetOf,
  parseAddress,
  parseRange,
  type PathResult,
  type Routes,
  SUBNET_SIZE,
  subnetText,
} from "../../../core/model/network/cluster-network.ts";
import type { Clock } from "../../../util/async/clock.ts";
import { searchPath } from "../../../util/programs/environment.ts";
import type { NetworkSettings } from "../../../wire/gen/mesarch/v1/network.ts";
import type { ChangeMonitor, IsUnchanged } from "../change-monitor.ts";
import type { NetworkConfiguration } from "../configurations.ts";
import type { Tables } from "../firewall/changes.ts";
import type { Firewall } from "../firewall/firewall.ts";
import type { Forwarding } from "../firewall/forwarding.ts";
import { readIptables, readNftables } from "../firewall/rulesets.ts";
import { readRouteTable } from "../host-routes.ts";
import { checkIsolation } from "../isolation/support.ts";
import { findPlugin } from "../plugins.ts";
import type { VerifiedListings } from "../tools.ts";
import { ensureContainerMtu, hasOutdatedPorts } from "./container-mtu.ts";
import {
  BRIDGE_DEVICE,
  detectMtu,
  type Device,
  ensurePeers,
  ensureTunnel,
  forbidPlainText,
  listDevices,
  removeDevices,
  removeDiscardRoute,
  tunnelMtu,
  type Underlay,
} from "./devices.ts";
import { firewallRules, needsTracking, PREFIX, UNTRACKED_PREFIX, untrackedRules } from "./firewall.ts";
import { HostKey } from "./host-key.ts";
import { becomeOwner, otherOwner, refuseOtherOwner } from "./host-owner.ts";
import { testPath, testPaths } from "./paths.ts";
import { rangeConflict } from "./ranges.ts";
import { readMembership, storeMembership } from "./stored-membership.ts";
import { ensureKeys, ensureWireGuard, removeWireGuard, wireGuardConfiguration } from "./wireguard.ts";

export interface VxlanHostOptions {
  /** The absolute path at which the membership is stored. */
  readonly file: string;
  /** Has a directory with the network namespace of each run. */
  readonly runs: string;
  /** The address that the agent advertises. */
  readonly ip: string;
  /** Directories with CNI plugins, separated by colons. */
  readonly plugins: string;
  readonly runsContainers: boolean;
  readonly firewall: Firewall;
  readonly forwarding: Forwarding;
  /** The monitor of devices and routes. Without it, each `apply` lists them. */
  readonly monitor?: ChangeMonitor;
  readonly clock: Clock;
  /** Keeps the rules of the isolation in step with the tunnel, which `apply` changes. */
  readonly isolate?: (membership: Membership | undefined, apply: () => Promise<void>) => Promise<void>;
}

/** How often the host's own firewall is read, to learn whether it needs the tunnel's packets tracked. */
const TRACKING_CHECK_MS = 60_000;

/** The kernel entries that a membership requires. */
interface Target {
  readonly membership: Membership;
  readonly publicKey: string | undefined;
  readonly peers: Routes;
  /** The other hosts' endpoints as the tunnel sees them. */
  readonly tunnelPeers: Routes;
  readonly rules: Tables;
  readonly verified: VerifiedListings;
  isIntact?: IsUnchanged | undefined;
}

export class VxlanHost implements NetworkHost {
  readonly endpoint: number;
  readonly stored: Membership | undefined;
  readonly #options: VxlanHostOptions;
  readonly #key: HostKey;
  #written: Membership | undefined;
  /** False once this process has removed what an encrypted network leaves on the host. */
  #mayHaveWireGuard = true;
  #target: Target | undefined;
  #active: { readonly subnet: number; readonly peers: Routes; readonly mtu: number } | undefined;
  #tracking: { readonly port: number; readonly checkAt: number } | undefined;
  #test: Promise<PathResult[]> | undefined;

  private constructor(options: VxlanHostOptions, stored: Membership | undefined) {
    this.#options = options;
    this.endpoint = parseAddress(options.ip) ?? 0;
    this.stored = this.#written = stored;
    this.#key = new HostKey(`${options.file}-key`, options.clock);
  }

  get publicKey(): string | undefined {
    return this.#key.publicKey;
  }

  /** Changes nothing on the host. An unreadable file counts as none, because the registry has the subnet too. */
  static async open(options: VxlanHostOptions): Promise<VxlanHost> {
    return new VxlanHost(options, await readMembership(options.file).catch(() => undefined));
  }

  async check({ range, isEncrypted }: NetworkSettings): Promise<void> {
    await this.#key.refresh();
    await this.#checkPrerequisites();
    await refuseOtherOwner(this.#options.file);
    detectMtu(await listDevices(), this.endpoint);
    const conflict = rangeConflict(range, await readRouteTable());
    if (conflict !== undefined) throw new Error(conflict);
    if (isEncrypted === true) this.#key.requirePrivateKey();
  }

  checkIsolation(): Promise<void> {
    return checkIsolation();
  }

  async apply(membership: Membership | undefined): Promise<void> {
    const { file, isolate } = this.#options;
    const apply = (): Promise<void> => this.#apply(membership);
    const isForeign = membership?.settings.isIsolated === true && (await otherOwner(file).catch(() => undefined)) !== undefined;
    return isolate === undefined || isForeign ? apply() : isolate(membership, apply);
  }

  async #apply(membership: Membership | undefined): Promise<void> {
    if (membership === undefined) return this.#leave();
    if (this.#active === undefined) await this.#checkPrerequisites();
    if (this.#written !== undefined && this.#written.subnet !== membership.subnet) await this.#retireKey();
    await this.#store(membership).catch((error: unknown) => {
      // A full disk must not stop the updates of routes. The next call stores them.
      if (membership.subnet !== this.#written?.subnet) throw error;
    });
    await becomeOwner(this.#options.file);
    await (this.#isIntact(membership) ? this.#refresh(membership) : this.#configure(membership));
    await this.#checkContainers();
  }

  #isIntact(membership: Membership): boolean {
    return this.#target?.membership === membership && this.#target.isIntact?.() === true;
  }

  /** Does the part of `#configure` that the monitor does not cover. */
  async #refresh({ settings }: Membership): Promise<void> {
    await this.#key.refresh();
    await this.#ensureUntracked(settings.port);
  }

  async #configure(membership: Membership): Promise<void> {
    const { settings } = membership;
    // The monitor does not see WireGuard's keys or its namespace.
    const isUnchanged = settings.isEncrypted === true ? undefined : this.#options.monitor?.beginCheck();
    const devices = await listDevices();
    // This comes first, so that no failure leaves a plain tunnel behind.
    if (settings.isEncrypted === true) await this.#forbidPlainText(devices, settings.range);
    else await this.#removeEncryption();
    await this.#key.refresh();
    if (this.#target?.membership !== membership || this.#target.publicKey !== this.publicKey) {
      this.#target = targetOf(membership, this.endpoint, this.publicKey);
    }
    const { peers, tunnelPeers, rules, verified } = this.#target;
    // The filter must exist before the tunnel opens its port.
    await this.#options.firewall.set(PREFIX, rules);
    await this.#ensureUntracked(membership.settings.port);
    const mtu = tunnelMtu(devices, settings, this.endpoint);
    await ensureTunnel(membership, await this.#ensureUnderlay(this.#target, mtu), mtu);
    await ensurePeers(tunnelPeers, verified);
    await ensureContainerMtu(devices, mtu, this.#options.runs);
    await this.#options.forwarding.ensure();
    this.#active = { subnet: membership.subnet, peers, mtu };
    this.#target.isIntact = hasOutdatedPorts(devices, mtu) ? undefined : isUnchanged;
  }

  /** Call it after `apply` has succeeded. The plugin's own masquerading would also hide containers from other hosts. */
  configuration(): NetworkConfiguration {
    const { subnet, mtu } = this.#active!;
    const ipam = { type: "host-local", ranges: [[{ subnet: subnetText(subnet) }]], routes: [{ dst: "0.0.0.0/0" }] };
    const bridge = { type: "bridge", bridge: BRIDGE_DEVICE, hairpinMode: true, mtu, ipam };
    return { name: CLUSTER_NETWORK, cniVersion: "1.0.0", cniVersions: ["0.4.0", "1.0.0"], plugins: [bridge, { type: "firewall" }] };
  }

  /** Whether the address is in the subnet of another agent. */
  isPeer(address: string): boolean {
    const number = parseAddress(address);
    return number !== undefined && this.#active?.peers.has(number - (number % SUBNET_SIZE)) === true;
  }

  /** Concurrent callers share one test. */
  async testPaths(): Promise<PathResult[]> {
    if (this.#active === undefined) return [];
    const { subnet, peers, mtu } = this.#active;
    this.#test ??= testPaths(subnet, peers.keys(), mtu, this.#options.clock).finally(() => (this.#test = undefined));
    return this.#test;
  }

  /** Resolves with undefined if this host has no route to that subnet yet. */
  async testPath(subnet: number): Promise<PathResult["outcome"] | undefined> {
    return this.#active?.peers.has(subnet) === true ? testPath(subnet, this.#active.mtu, this.#options.clock) : undefined;
  }

  async #ensureUnderlay({ membership, peers, verified }: Target, mtu: number): Promise<Underlay> {
    if (membership.settings.isEncrypted !== true) return { endpoint: this.endpoint };
    const privateKey = this.#key.requirePrivateKey();
    const namespace = await ensureWireGuard(membership, mtu);
    await ensureKeys(namespace, () => wireGuardConfiguration(membership, peers, privateKey), verified);
    return { endpoint: membership.subnet, namespace };
  }

  async #forbidPlainText(devices: readonly Device[], range: string): Promise<void> {
    this.#mayHaveWireGuard = true;
    await forbidPlainText(devices, range);
  }

  async #removeEncryption(): Promise<void> {
    if (!this.#mayHaveWireGuard) return;
    await removeWireGuard();
    await removeDiscardRoute();
    this.#mayHaveWireGuard = false;
  }

  /** A key serves one subnet. The registry may still list it for the old subnet, and WireGuard has one peer for each key. */
  async #retireKey(): Promise<void> {
    if ((await otherOwner(this.#options.file)) === undefined) await removeWireGuard();
    await this.#key.delete();
  }

  async #ensureUntracked(port: number): Promise<void> {
    const { firewall, clock } = this.#options;
    if (this.#tracking?.port === port && clock.now() < this.#tracking.checkAt) return;
    this.#tracking = { port, checkAt: clock.now() + TRACKING_CHECK_MS };
    const isTracked = needsTracking(`${await readIptables()}\n${await readNftables()}`, port);
    // The network also works on a kernel that lacks these rules.
    await firewall.set(UNTRACKED_PREFIX, isTracked ? {} : untrackedRules(port)).catch(() => firewall.set(UNTRACKED_PREFIX, {}));
  }

  async #checkPrerequisites(): Promise<void> {
    if (process.platform !== "linux" || process.geteuid?.() !== 0) throw new Error("it does not run as root on Linux");
    if (!isRoutable(this.endpoint)) throw new Error(`it advertises ${this.#options.ip}, which is not a routable IPv4 address`);
    await requirePackage("iproute2", ["ip", "bridge"], searchPath());
    await requirePackage("iptables", ["iptables-save", "iptables-restore"], searchPath());
  }

  /** A host that fails only this check still reaches the containers of the others, as an ingress must. */
  async #checkContainers(): Promise<void> {
    if (!this.#options.runsContainers) throw new Error("it cannot run containers, which need runc and control groups");
    await requirePackage("containernetworking-plugins", ["bridge", "host-local", "firewall"], this.#options.plugins);
  }

  async #store(membership: Membership): Promise<void> {
    if (membership === this.#written) return;
    await storeMembership(this.#options.file, membership, this.#written);
    this.#written = membership;
  }

  async #leave(): Promise<void> {
    if (this.#written === undefined) return;
    this.#active = this.#tracking = this.#target = undefined;
    if ((await otherOwner(this.#options.file)) === undefined) {
      await removeDevices();
      await this.#removeEncryption();
      for (const prefix of [PREFIX, UNTRACKED_PREFIX]) await this.#options.firewall.set(prefix, {});
      await this.#options.forwarding.ensure();
    }
    await this.#key.delete();
    await rm(this.#options.file, { force: true });
    this.#written = undefined;
  }
}

function targetOf(membership: Membership, ownEndpoint: number, publicKey: string | undefined): Target {
  const peers = peersOf(membership, ownEndpoint);
  const tunnelPeers = membership.settings.isEncrypted === true ? new Map(peers.keys().map((subnet) => [subnet, subnet])) : peers;
  return { membership, publicKey, peers, tunnelPeers, rules: firewallRules(membership, peers), verified: new Map() };
}

/** Omits the subnets of an earlier range, and those of earlier agents on this host. */
function peersOf({ settings, subnet: own, routes }: Membership, ownEndpoint: number): Routes {
  const range = parseRange(settings.range)!;
  return new Map(routes.entries().filter(([subnet, endpoint]) => isSubnetOf(range, subnet) && subnet !== own && endpoint !== ownEndpoint));
}

async function requirePackage(name: string, programs: readonly string[], path: string): Promise<void> {
  for (const program of programs) if ((await findPlugin(program, path)) === undefined) throw new Error(`the host lacks the package ${name}`);
}
