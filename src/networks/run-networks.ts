import { rm } from "node:fs/promises";
import { join } from "node:path";
import { makeDirectory } from "../files/make-directory.ts";
import type { JoinedNetworks } from "../ports/networks.ts";
import { admitRequests } from "./bridge.ts";
import { restoreMasquerading } from "./firewall-rules.ts";
import { isThere } from "./is-there.ts";
import { keep, readKept } from "./kept.ts";
import { isNamespace, makeNamespace, releaseNamespace } from "./namespace.ts";
import { add, addRulesAgain, type Attachment, factsOf, type Place, type PluginsOptions, remove } from "./plugins.ts";
import type { Surroundings } from "../files/run-alone.ts";
import type { PluginVersions } from "./versions.ts";

export function namespaceIn(directory: string): string {
  return join(directory, "namespace");
}

/**
 * The networks of one run, in a directory of its own:
 *
 *     <run id>
 *     ├── namespace     where its network namespace is mounted, which takes no process
 *     ├── attachments   what was begun with plugins, and what came of it
 *     └── lock          held by the program that changes any of it
 *
 * So whoever comes after a process that was killed, at whatever step, knows all that there may be, and can give it up.
 */
export class RunNetworks {
  readonly #runId: string;
  readonly #directory: string;
  readonly #namespace: string;
  readonly #plugins: PluginsOptions;
  readonly #versions: PluginVersions;
  readonly #around: Surroundings;

  constructor(runId: string, directory: string, plugins: PluginsOptions, versions: PluginVersions) {
    this.#runId = runId;
    this.#directory = directory;
    this.#namespace = namespaceIn(directory);
    this.#plugins = plugins;
    this.#versions = versions;
    this.#around = { lock: join(directory, "lock"), limitMs: plugins.limitMs };
  }

  /** Undefined: it has none, or not all that were begun. */
  async joined(): Promise<JoinedNetworks | undefined> {
    const { attachments, isJoined } = await readKept(this.#directory);
    return isJoined ? this.#tell(attachments) : undefined;
  }

  /** Not after a restart of the host. */
  async hasNamespace(): Promise<boolean> {
    return isNamespace(this.#namespace);
  }

  /** There must be nothing yet. Rejects with a `MesarchError` or a system error; then `leave` gives up what there is. */
  async join(planned: readonly Attachment[]): Promise<JoinedNetworks> {
    await makeDirectory(this.#directory, 0o700);
    await makeNamespace(this.#namespace, this.#around);
    const attachments: Attachment[] = [];
    for (const next of planned) {
      const note = (now: Attachment): Promise<void> => keep(this.#directory, { attachments: [...attachments, now], isJoined: false });
      await note(next);
      attachments.push(await add(next, this.#place(this.#namespace), this.#plugins, note));
    }
    await admitRequests(attachments, this.#around);
    await keep(this.#directory, { attachments, isJoined: true });
    return this.#tell(attachments);
  }

  /** Rejects with the first error of a plugin. The namespace is released even then, and the call can be repeated. */
  async leave(): Promise<void> {
    if (!(await isThere(this.#directory))) return;
    const { attachments } = await readKept(this.#directory);
    const place = this.#place((await this.hasNamespace()) ? this.#namespace : "");
    // An earlier release may have recorded a version that the plugins reject. A result would be in the recorded version.
    const negotiated = async (each: Attachment): Promise<Attachment> =>
      each.result === undefined ? { ...each, network: await this.#versions.negotiate(each.network) } : each;
    try {
      await remove(await Promise.all(attachments.map(negotiated)), place, this.#plugins);
    } finally {
      await releaseNamespace(this.#namespace, this.#around);
    }
    await rm(this.#directory, { recursive: true });
  }

  /** Returns the interfaces of a run that has joined its networks and has not begun to leave them. */
  async activeAttachments(): Promise<readonly Attachment[]> {
    const { attachments, isJoined } = await readKept(this.#directory);
    return isJoined && (await this.hasNamespace()) ? attachments : [];
  }

  /** Adds the firewall rules that are missing. Interfaces and addresses are not touched. Rejects as `join` does. */
  async restoreFirewall(): Promise<void> {
    const attachments = await this.activeAttachments();
    for (const attachment of attachments) {
      await restoreMasquerading(this.#runId, attachment, this.#around);
      await addRulesAgain(attachment, this.#place(this.#namespace), this.#plugins);
    }
    await admitRequests(attachments, this.#around);
  }

  #place(namespace: string): Place {
    return { runId: this.#runId, namespace, lock: this.#around.lock };
  }

  #tell(attachments: readonly Attachment[]): JoinedNetworks {
    const [hostAddress] = attachments.filter(isRoutedByHost).flatMap((attachment) => factsOf(attachment).gateways);
    const networks = attachments.map((attachment) => {
      const { addresses, dns } = factsOf(attachment);
      return { name: attachment.network.name, addresses, ...(dns.nameservers!.length > 0 && { dns }) };
    });
    return { namespace: this.#namespace, networks, ...(hostAddress !== undefined && { hostAddress }) };
  }
}

function isRoutedByHost({ network }: Attachment): boolean {
  return network.plugins.some(({ type, isGateway, isDefaultGateway }) => type === "ptp" || isGateway === true || isDefaultGateway === true);
}
