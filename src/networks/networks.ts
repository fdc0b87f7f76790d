import { readdir } from "node:fs/promises";
import { join, resolve } from "node:path";
import { Places } from "../async/places.ts";
import { MesarchError } from "../base/errors.ts";
import { fileTrouble } from "../base/file-errors.ts";
import { printable } from "../base/printable.ts";
import { BRIDGE } from "../model/networks.ts";
import type { JoinedNetworks, Networks, WantedNetwork } from "../ports/networks.ts";
import { bridgeNetwork } from "./bridge.ts";
import { type Configurations, type NetworkConfiguration, readConfigurations, withMacAddress, withPorts } from "./configurations.ts";
import { type FirewallEvents, FirewallRepair } from "./firewall-repair.ts";
import { type Attachment, checkPlugins, type PluginsOptions } from "./plugins.ts";
import { namespaceIn, RunNetworks } from "./run-networks.ts";
import { withPrefixLengths } from "./static-addresses.ts";
import { PluginVersions } from "./versions.ts";

export interface NetworksOptions {
  /** Where what runs have is mounted and kept; made when it is needed. */
  readonly directory: string;
  /** Directory with configurations of networks. Undefined: there is only `bridge`. */
  readonly configurations?: string | undefined;
  /** Directories with plugins, separated by colons. */
  readonly plugins: string;
  /** A plugin that takes longer is ended. */
  readonly limitMs?: number;
}

const LIMIT_MS = 30_000;
/** Runs that join or leave at a time: plugins wait for one another, and that counts as time of theirs. */
const MAX_BUSY = 8;

/** By plugins of CNI. */
export function openNetworks(options: NetworksOptions): HostNetworks {
  return new HostNetworks(options);
}

export class HostNetworks implements Networks {
  readonly #directory: string;
  readonly #configurations: string | undefined;
  readonly #plugins: PluginsOptions;
  readonly #versions: PluginVersions;
  readonly #firewall = new FirewallRepair((runId) => this.#inTurn(runId, (run) => run.restoreFirewall()));
  #hasAdopted = false;
  readonly #places = new Places(MAX_BUSY);
  /** What was asked last for each run that has something under way. */
  readonly #busy = new Map<string, Promise<unknown>>();

  constructor({ directory, configurations, plugins, limitMs = LIMIT_MS }: NetworksOptions) {
    this.#directory = resolve(directory);
    this.#configurations = configurations;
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

  async join(runId: string, wanted: readonly WantedNetwork[]): Promise<JoinedNetworks> {
    return this.#inTurn(runId, async (run) => {
      const joined = await run.joined();
      if (joined !== undefined && (await run.hasNamespace())) return joined;
      // What a process began that died, or what was before the host restarted.
      await run.leave();
      const planned = await this.#plan(wanted);
      try {
        const made = await run.join(planned);
        this.#firewall.watch(runId, await run.activeAttachments());
        return made;
      } catch (error) {
        // What cannot be given up now is still known.
        await run.leave().catch(() => {});
        throw error;
      }
    });
  }

  async joined(runId: string): Promise<JoinedNetworks | undefined> {
    return this.#inTurn(runId, (run) => run.joined());
  }

  async leave(runId: string): Promise<void> {
    await this.#inTurn(runId, (run) => {
      this.#firewall.forget(runId);
      return run.leave();
    });
  }

  /** Returns the path at which a run's network namespace is mounted once it has joined. */
  namespaceOf(runId: string): string {
    return namespaceIn(join(this.#directory, runId));
  }

  /** Restores the firewall rules that runs have lost, including the runs of earlier agent processes. Call it periodically. */
  async repairFirewall(signal?: AbortSignal): Promise<FirewallEvents> {
    for (const runId of this.#hasAdopted ? [] : await this.list()) {
      await this.#inTurn(runId, async (run) => this.#firewall.watch(runId, await run.activeAttachments()));
    }
    this.#hasAdopted = true;
    return this.#firewall.repair(signal);
  }

  async list(): Promise<string[]> {
    try {
      return await readdir(this.#directory);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
      throw troubleOf(error);
    }
  }

  /** The interfaces that a run gets. Rejects with `invalid` for networks that there are not, `refused` for what this host cannot do. */
  async #plan(wanted: readonly WantedNetwork[]): Promise<Attachment[]> {
    const names = new Set<string>();
    for (const { name } of wanted) {
      if (names.has(name)) throw new MesarchError("invalid", `a task cannot join the network ${quoted(name)} twice`);
      names.add(name);
    }
    const found = await readConfigurations(this.#configurations);
    const planned: Attachment[] = [];
    for (const [i, each] of wanted.entries()) {
      const network = withPorts(withMacAddress(await this.#find(each.name, found), each.mac), each.ports);
      await checkPlugins(network, this.#plugins.path);
      planned.push({ interface: `eth${i}`, network: await this.#versions.negotiate(network), wanted: withPrefixLengths(each, network) });
    }
    return planned;
  }

  async #find(name: string, { networks, troubles }: Configurations): Promise<NetworkConfiguration> {
    const network = networks.get(name);
    if (network !== undefined) return network;
    if (name === BRIDGE) return bridgeNetwork();
    const known = [...new Set([...networks.keys(), BRIDGE])].map(quoted).join(", ");
    const where = this.#configurations ?? "a directory set with --network-cni-config-dir";
    throw new MesarchError("invalid", [`this agent has no network ${quoted(name)}; available networks: ${known}`, ...troubles].join("; "), {
      remedy: `Configure it in ${where}, on every agent that needs it.`,
    });
  }

  async #inTurn<T>(runId: string, work: (run: RunNetworks) => Promise<T>): Promise<T> {
    const run = new RunNetworks(runId, join(this.#directory, runId), this.#plugins, this.#versions);
    const before = this.#busy.get(runId)?.catch(() => {});
    const now = Promise.resolve(before).then(() => this.#inPlace(() => work(run)));
    this.#busy.set(runId, now);
    try {
      return await now;
    } finally {
      if (this.#busy.get(runId) === now) this.#busy.delete(runId);
    }
  }

  async #inPlace<T>(work: () => Promise<T>): Promise<T> {
    await this.#places.take();
    try {
      return await work();
    } catch (error) {
      throw troubleOf(error);
    } finally {
      this.#places.giveBack();
    }
  }
}

function troubleOf(error: unknown): unknown {
  const { code, path } = error as NodeJS.ErrnoException;
  if (error instanceof MesarchError || code === undefined) return error;
  return new MesarchError("unavailable", `networks of a task: ${path === undefined ? "" : `${path}: `}${fileTrouble(error)}`, { cause: error });
}

function quoted(name: string): string {
  return `"${printable(name)}"`;
}
