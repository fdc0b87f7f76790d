import { readdir } from "node:fs/promises";
import { join, resolve } from "node:path";
import { Semaphore } from "../../util/async/semaphore.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { printable } from "../../util/base/printable.ts";
import { BRIDGE } from "../../core/model/network/networks.ts";
import type { JoinedNetworks, Networks, NetworkRequest } from "../../core/interfaces/networks.ts";
import type { ChangeMonitor } from "./change-monitor.ts";
import { bridgeNetwork } from "./bridge.ts";
import { type Configurations, type NetworkConfiguration, readConfigurations, withMacAddress, withPorts } from "./configurations.ts";
import { type FirewallEvents, FirewallRepair } from "./firewall-repair.ts";
import { Firewall } from "./firewall/firewall.ts";
import { Forwarding } from "./firewall/forwarding.ts";
import { prepareOwnBridge, withoutAddresses } from "./own-bridges.ts";
import { type Attachment, checkPlugins, type PluginsOptions } from "./plugins.ts";
import { namespaceIn, RunNetworks } from "./run-networks.ts";
import { withPrefixLengths } from "./static-addresses.ts";
import { PluginVersions } from "./versions.ts";
import { CLUSTER_NETWORK } from "../../core/model/network/cluster-network.ts";

export interface NetworksOptions {
  /** Holds the namespace mount and the network state of each run. It is created on first use. */
  readonly directory: string;
  /** The directory of network configurations. Without it, only the network `bridge` exists. */
  readonly configurations?: string | undefined;
  /** Directories with plugins, separated by colons. */
  readonly plugins: string;
  /** Provides the network `cluster`, unless one with that name is configured. It may wait for the agent's subnet. */
  readonly cluster?: (() => Promise<NetworkConfiguration>) | undefined;
  /** Shared with the cluster network. */
  readonly forwarding?: Forwarding;
  /** A plugin is killed after this time. */
  readonly limitMs?: number;
}

const PLUGIN_TIMEOUT_MS = 30_000;
/** Limits how many runs join or leave concurrently. Plugins wait for each other, and that wait counts against their timeout. */
const MAX_CONCURRENT_RUNS = 8;

/** Implements container networks with CNI plugins. */
export function openNetworks(options: NetworksOptions): HostNetworks {
  return new HostNetworks(options);
}

export class HostNetworks implements Networks {
  readonly #directory: string;
  readonly #configurations: string | undefined;
  readonly #plugins: PluginsOptions;
  readonly #cluster: NetworksOptions["cluster"];
  readonly #forwarding: Forwarding;
  readonly #versions: PluginVersions;
  readonly #firewall = new FirewallRepair((runId) => this.#enqueue(runId, (run) => run.restoreFirewall()));
  #hasAdopted = false;
  readonly #semaphore = new Semaphore(MAX_CONCURRENT_RUNS);
  /** The last queued operation of each run that has one in progress. */
  readonly #lastOperations = new Map<string, Promise<unknown>>();

  constructor({ directory, configurations, plugins, cluster, forwarding, limitMs = PLUGIN_TIMEOUT_MS }: NetworksOptions) {
    this.#directory = resolve(directory);
    this.#configurations = configurations;
    this.#cluster = cluster;
    this.#forwarding = forwarding ?? new Forwarding(new Firewall(), configurations);
    this.#plugins = {
      path: plugins
        .split(":")
        .filter(Boolean)
        .map((path) => resolve(path))
        .join(":"),
      limitMs,
    };
    this.#versions = new PluginVersions(this.#plugins);
  }

  async join(runId: string, wanted: readonly NetworkRequest[]): Promise<JoinedNetworks> {
    return this.#enqueue(runId, async (run) => {
      const joined = await run.joined();
      if (joined !== undefined && (await run.hasNamespace())) return joined;
      // Clean up what a killed process started, or what remains from before a reboot.
      await run.leave();
      const planned = await this.#plan(wanted);
      try {
        const made = await run.join(planned);
        this.#firewall.watch(runId, await run.activeAttachments());
        return made;
      } catch (error) {
        // Resources that cannot be released now remain recorded for a later attempt.
        await run.leave().catch(() => {});
        throw error;
      }
    });
  }

  async joined(runId: string): Promise<JoinedNetworks | undefined> {
    return this.#enqueue(runId, (run) => run.joined());
  }

  async leave(runId: string): Promise<void> {
    await this.#enqueue(runId, (run) => {
      this.#firewall.forget(runId);
      return run.leave();
    });
  }

  /** Returns the path at which a run's network namespace is mounted once it has joined. */
  namespaceOf(runId: string): string {
    return namespaceIn(join(this.#directory, runId));
  }

  /** Restores the firewall rules that runs have lost, including the runs of earlier agent processes. Call it periodically. */
  async repairFirewall(signal?: AbortSignal, monitor?: ChangeMonitor): Promise<FirewallEvents> {
    for (const runId of this.#hasAdopted ? [] : await this.list()) {
      await this.#enqueue(runId, async (run) => this.#firewall.watch(runId, await run.activeAttachments()));
    }
    this.#hasAdopted = true;
    return this.#firewall.repair(signal, monitor);
  }

  async list(): Promise<string[]> {
    try {
      return await readdir(this.#directory);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
      throw toNetworkError(error);
    }
  }

  /** Returns the interfaces to create. Rejects with `invalid` for an unknown network, or `refused` if this host cannot provide one. */
  async #plan(wanted: readonly NetworkRequest[]): Promise<Attachment[]> {
    const names = new Set<string>();
    for (const { name } of wanted) {
      if (names.has(name)) throw new MesarchError("invalid", `a task cannot join the network ${quoted(name)} twice`);
      names.add(name);
    }
    const found = await readConfigurations(this.#configurations);
    const planned: Attachment[] = [];
    for (const [i, each] of wanted.entries()) {
      const configured = withPorts(withMacAddress(withoutAddresses(await this.#find(each.name, found), each.excluded), each.mac), each.ports);
      await checkPlugins(configured, this.#plugins.path);
      const network = await prepareOwnBridge(configured, this.#forwarding);
      planned.push({ interface: `eth${i}`, network: await this.#versions.negotiate(network), wanted: withPrefixLengths(each, network) });
    }
    return planned;
  }

  async #find(name: string, { networks, errors }: Configurations): Promise<NetworkConfiguration> {
    const network = networks.get(name);
    if (network !== undefined) return network;
    if (name === BRIDGE) return bridgeNetwork();
    if (name === CLUSTER_NETWORK && this.#cluster !== undefined) return this.#withoutPermit(this.#cluster);
    const known = [...new Set([...networks.keys(), BRIDGE])].map(quoted).join(", ");
    const where = this.#configurations ?? "a directory set with --network-cni-config-dir";
    throw new MesarchError("invalid", [`this agent has no network ${quoted(name)}; available networks: ${known}`, ...errors].join("; "), {
      remedy: `Configure it in ${where}, on every agent that needs it.`,
    });
  }

  async #enqueue<T>(runId: string, work: (run: RunNetworks) => Promise<T>): Promise<T> {
    const run = new RunNetworks(runId, join(this.#directory, runId), this.#plugins, this.#versions);
    const previous = this.#lastOperations.get(runId)?.catch(() => {});
    const operation = Promise.resolve(previous).then(() => this.#withPermit(() => work(run)));
    this.#lastOperations.set(runId, operation);
    try {
      return await operation;
    } finally {
      if (this.#lastOperations.get(runId) === operation) this.#lastOperations.delete(runId);
    }
  }

  /** Lets other runs join and leave while this one waits. */
  async #withoutPermit<T>(wait: () => Promise<T>): Promise<T> {
    this.#semaphore.release();
    try {
      return await wait();
    } finally {
      await this.#semaphore.acquire();
    }
  }

  async #withPermit<T>(work: () => Promise<T>): Promise<T> {
    await this.#semaphore.acquire();
    try {
      return await work();
    } catch (error) {
      throw toNetworkError(error);
    } finally {
      this.#semaphore.release();
    }
  }
}

function toNetworkError(error: unknown): unknown {
  const { code, path } = error as NodeJS.ErrnoException;
  if (error instanceof MesarchError || code === undefined) return error;
  return new MesarchError("unavailable", `networks of a task: ${path === undefined ? "" : `${path}: `}${fileTrouble(error)}`, { cause: error });
}

function quoted(name: string): string {
  return `"${printable(name)}"`;
}
