import { rm } from "node:fs/promises";
import { join } from "node:path";
import { makeDirectory } from "../../util/files/make-directory.ts";
import type { JoinedNetworks } from "../../core/interfaces/networks.ts";
import { allowPublishedPorts } from "./bridge.ts";
import { restoreMasquerading } from "./firewall-rules.ts";
import { isAccessible } from "./is-accessible.ts";
import { writeNetworkState, readNetworkState } from "./network-state.ts";
import { isNamespace, makeNamespace, releaseNamespace } from "./namespace.ts";
import { ownBridgeOf } from "./own-bridges.ts";
import {
  addAttachment,
  addRulesAgain,
  type Attachment,
  interfaceInfoOf,
  type PluginTarget,
  type PluginsOptions,
  removeAttachments,
} from "./plugins.ts";
import type { ExclusiveRunOptions } from "../util/run-exclusively.ts";
import type { PluginVersions } from "./versions.ts";

export function namespaceIn(directory: string): string {
  return join(directory, "namespace");
}

/**
 * The networks of one run, in a directory of its own:
 *
 *     <run id>
 *     ├── namespace     the mount point of the network namespace, which needs no process to stay alive
 *     ├── attachments   the plugin calls that were started, and their results
 *     └── lock          held by each program that changes the run's networks
 *
 * If an agent process is killed at any step, its successor can therefore find and release every resource that may exist.
 */
export class RunNetworks {
  readonly #runId: string;
  readonly #directory: string;
  readonly #namespace: string;
  readonly #plugins: PluginsOptions;
  readonly #versions: PluginVersions;
  readonly #runOptions: ExclusiveRunOptions;

  constructor(runId: string, directory: string, plugins: PluginsOptions, versions: PluginVersions) {
    this.#runId = runId;
    this.#directory = directory;
    this.#namespace = namespaceIn(directory);
    this.#plugins = plugins;
    this.#versions = versions;
    this.#runOptions = { lock: join(directory, "lock"), limitMs: plugins.limitMs };
  }

  /** Returns undefined unless the run has finished joining its networks. */
  async joined(): Promise<JoinedNetworks | undefined> {
    const { attachments, isJoined } = await readNetworkState(this.#directory);
    return isJoined ? this.#describe(attachments) : undefined;
  }

  /** Returns false after a reboot of the host. */
  async hasNamespace(): Promise<boolean> {
    return isNamespace(this.#namespace);
  }

  /** The run must have no network state yet. Rejects with a `MesarchError` or a system error; call `leave` to clean up after that. */
  async join(planned: readonly Attachment[]): Promise<JoinedNetworks> {
    await makeDirectory(this.#directory, 0o700);
    await makeNamespace(this.#namespace, this.#runOptions);
    const attachments: Attachment[] = [];
    for (const next of planned) {
      const record = (current: Attachment): Promise<void> =>
        writeNetworkState(this.#directory, { attachments: [...attachments, current], isJoined: false });
      await record(next);
      attachments.push(await addAttachment(next, this.#target(this.#namespace), this.#plugins, record));
    }
    await allowPublishedPorts(attachments, this.#runOptions);
    await writeNetworkState(this.#directory, { attachments, isJoined: true });
    return this.#describe(attachments);
  }

  /** Rejects with the first error of a plugin. The namespace is released even then, and the call can be repeated. */
  async leave(): Promise<void> {
    if (!(await isAccessible(this.#directory))) return;
    const { attachments } = await readNetworkState(this.#directory);
    const target = this.#target((await this.hasNamespace()) ? this.#namespace : "");
    // An earlier release may have recorded a version that the plugins reject. A result would be in the recorded version.
    const negotiated = async (each: Attachment): Promise<Attachment> =>
      each.result === undefined ? { ...each, network: await this.#versions.negotiate(each.network) } : each;
    try {
      await removeAttachments(await Promise.all(attachments.map(negotiated)), target, this.#plugins);
    } finally {
      await releaseNamespace(this.#namespace, this.#runOptions);
    }
    await rm(this.#directory, { recursive: true });
  }

  /** Returns the interfaces of a run that has joined its networks and has not begun to leave them. */
  async activeAttachments(): Promise<readonly Attachment[]> {
    const { attachments, isJoined } = await readNetworkState(this.#directory);
    return isJoined && (await this.hasNamespace()) ? attachments : [];
  }

  /** Adds the firewall rules that are missing. Interfaces and addresses are not touched. Rejects as `join` does. */
  async restoreFirewall(): Promise<void> {
    const attachments = await this.activeAttachments();
    for (const attachment of attachments) {
      await restoreMasquerading(this.#runId, attachment, this.#runOptions);
      await addRulesAgain(attachment, this.#target(this.#namespace), this.#plugins);
    }
    await allowPublishedPorts(attachments, this.#runOptions);
  }

  #target(namespace: string): PluginTarget {
    return { runId: this.#runId, namespace, lock: this.#runOptions.lock };
  }

  #describe(attachments: readonly Attachment[]): JoinedNetworks {
    const [hostAddress] = attachments.filter(isRoutedByHost).flatMap((attachment) => interfaceInfoOf(attachment).gateways);
    const networks = attachments.map((attachment) => {
      const { addresses, dns } = interfaceInfoOf(attachment);
      return { name: attachment.network.name, addresses, ...(dns.nameservers!.length > 0 && { dns }) };
    });
    return { namespace: this.#namespace, networks, ...(hostAddress !== undefined && { hostAddress }) };
  }
}

function isRoutedByHost({ network }: Attachment): boolean {
  if (ownBridgeOf(network) !== undefined) return true;
  return network.plugins.some(({ type, isGateway, isDefaultGateway }) => type === "ptp" || isGateway === true || isDefaultGateway === true);
}
