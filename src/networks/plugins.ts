/** Running the plugins of a network for one interface of a run, as the CNI specification has it (versions 0.1 to 1.1). */
import { constants } from "node:fs/promises";
import { join } from "node:path";
import { MesarchError, toMesarchError } from "../base/errors.ts";
import { printable } from "../base/printable.ts";
import type { DnsSettings } from "../model/container-dns.ts";
import type { WantedNetwork } from "../ports/networks.ts";
import type { NetworkConfiguration, PluginConfiguration } from "./configurations.ts";
import { isThere } from "./is-there.ts";
import { runAlone } from "../files/run-alone.ts";

/** What is kept of a run's interface, so that whoever comes later can give it up. */
export interface Attachment {
  /** As the run sees it: eth0, eth1, … */
  readonly interface: string;
  /** As it was when the run joined it. */
  readonly network: NetworkConfiguration;
  readonly wanted: WantedNetwork;
  /** Of the last plugin that succeeded. */
  readonly result?: PluginResult;
  /** The first plugin failed, so the run never had this interface. */
  readonly isRejected?: boolean;
}

/** Addresses with their prefixes: since version 0.3 in `ips`, before that at most one of each kind. */
interface PluginResult {
  readonly ips?: readonly { readonly address: string; readonly gateway?: string }[];
  readonly ip4?: { readonly ip: string; readonly gateway?: string };
  readonly ip6?: { readonly ip: string; readonly gateway?: string };
  readonly dns?: DnsSettings;
}

/** Where a run's interfaces are made. */
export interface Place {
  readonly runId: string;
  /** Path of the namespace; empty if that is gone. */
  readonly namespace: string;
  readonly lock: string;
}

export interface PluginsOptions {
  /** Directories with the programs, separated by colons. */
  readonly path: string;
  readonly limitMs: number;
}

/** Characters shown of what a plugin says. */
const MAX_SHOWN = 500;
/**
 * These look for iptables chains that all containers share, and create those that are missing. Of two that do so at once, one
 * fails. They add only what is not there yet, so they can be run again: once for each of their chains at most.
 */
const SHARED_CHAINS = { plugins: ["firewall", "portmap"], lostRace: /CHAIN_USER_ADD failed \(File exists\)|Chain already exists/, retries: 3 };

/** Rejects with `refused` if one of them is not there. */
export async function checkPlugins({ plugins, name }: NetworkConfiguration, path: string): Promise<void> {
  for (const { type } of plugins) await find(type, name, path);
}

/**
 * Runs each plugin of the network, and tells after each how far it is. Rejects with a `MesarchError` that says what the
 * plugin said.
 */
export async function add(
  attachment: Attachment,
  place: Place,
  options: PluginsOptions,
  onStep: (now: Attachment) => Promise<void>,
): Promise<Attachment> {
  let now = attachment;
  for (const plugin of attachment.network.plugins) {
    const answer = await executeAdd(plugin, now, place, options).catch(async (error: unknown) => {
      if (now.result === undefined) await onStep({ ...now, isRejected: true });
      throw error;
    });
    now = { ...now, result: readResult(answer, plugin, now) };
    await onStep(now);
  }
  return now;
}

/** The same backwards, and on after a plugin that fails. Rejects as `add` does, with what went wrong first. */
export async function remove(attachments: readonly Attachment[], place: Place, options: PluginsOptions): Promise<void> {
  const failures: unknown[] = [];
  for (const attachment of attachments.toReversed()) {
    for (const plugin of attachment.network.plugins.toReversed()) {
      await execute("DEL", plugin, attachment, place, options).catch((error: unknown) => {
        // A configuration that a plugin rejects fails the same way for DEL, however often that is retried.
        if (attachment.isRejected !== true) failures.push(error);
      });
    }
  }
  if (failures.length > 0) throw failures[0];
}

export interface InterfaceFacts {
  /** With the length of their prefix. */
  readonly prefixes: readonly string[];
  readonly addresses: readonly string[];
  readonly gateways: readonly string[];
  readonly dns: DnsSettings;
}

/** What the interface has. Throws for what is no result. */
export function factsOf({ result = {} }: Attachment): InterfaceFacts {
  const { ips = [], ip4, ip6, dns } = result;
  const all = [...ips, ...[ip4, ip6].flatMap((old) => (old ? [{ ...old, address: old.ip }] : []))];
  return {
    prefixes: all.map(({ address }) => address),
    addresses: all.map(({ address }) => address.replace(/\/.*/, "")),
    gateways: all.flatMap(({ gateway }) => gateway || []),
    dns: { ...dns, nameservers: (dns?.nameservers ?? []).map((server) => server.trim()) },
  };
}

/** Runs those plugins again that only add firewall rules, and skip the rules that exist. Rejects as `add` does. */
export async function addRulesAgain(attachment: Attachment, place: Place, options: PluginsOptions): Promise<void> {
  const plugins = attachment.network.plugins.filter(({ type }) => SHARED_CHAINS.plugins.includes(type));
  for (const plugin of plugins) await executeAdd(plugin, attachment, place, options);
}

async function executeAdd(plugin: PluginConfiguration, attachment: Attachment, place: Place, options: PluginsOptions): Promise<string> {
  for (let left = SHARED_CHAINS.plugins.includes(plugin.type) ? SHARED_CHAINS.retries : 0; ; left -= 1) {
    try {
      return await execute("ADD", plugin, attachment, place, options);
    } catch (error) {
      if (left === 0 || !SHARED_CHAINS.lostRace.test(toMesarchError(error).message)) throw error;
    }
  }
}

async function execute(
  command: "ADD" | "DEL",
  plugin: PluginConfiguration,
  attachment: Attachment,
  place: Place,
  options: PluginsOptions,
): Promise<string> {
  const program = await find(plugin.type, attachment.network.name, options.path);
  const environment = {
    CNI_COMMAND: command,
    CNI_CONTAINERID: place.runId,
    CNI_NETNS: place.namespace,
    CNI_IFNAME: attachment.interface,
    CNI_PATH: options.path,
  };
  const input = JSON.stringify(inputOf(plugin, attachment));
  const outcome = await runAlone({ lock: place.lock, limitMs: options.limitMs, environment, input }, program).catch((cause: unknown) => {
    throw cause instanceof MesarchError ? cause : failure(plugin, attachment, toMesarchError(cause).message, { cause });
  });
  if (outcome.status === 0) return outcome.output;
  throw failure(plugin, attachment, complaintOf(outcome.output) ?? `${outcome.complaint || outcome.output} (status ${outcome.status})`);
}

/** What a plugin reads: its own configuration, and what this run wants of it. */
export function inputOf({ capabilities = {}, ...plugin }: PluginConfiguration, { network, wanted, result }: Attachment): object {
  const { name, cniVersion } = network;
  const { ports, addresses = [], labels = [], mac } = wanted;
  const values = Object.entries({
    portMappings: ports.map(({ host, container, protocol, hostIp }) => ({
      hostPort: host,
      containerPort: container,
      protocol,
      ...(hostIp && { hostIP: hostIp }),
    })),
    ips: addresses,
    mac: mac ?? "",
  });
  const runtimeConfig = Object.fromEntries(values.filter(([key, value]) => capabilities[key] === true && value.length > 0));
  // Plugins made for Mesos look for it there.
  const networkInfo = {
    name,
    ...(labels.length > 0 && { labels: { labels } }),
    ...(ports.length > 0 && {
      port_mappings: ports.map(({ host, container, protocol }) => ({ host_port: host, container_port: container, protocol })),
    }),
  };
  const args = {
    ...(plugin["args"] as object | undefined),
    "org.apache.mesos": { network_info: networkInfo },
    ...(addresses.length > 0 && { cni: { ips: addresses } }),
  };
  return { ...plugin, name, cniVersion, args, runtimeConfig, prevResult: result };
}

function readResult(answer: string, plugin: PluginConfiguration, attachment: Attachment): PluginResult {
  try {
    const result = JSON.parse(answer) as PluginResult;
    if (typeof result !== "object") throw new TypeError("no object");
    factsOf({ ...attachment, result });
    return result;
  } catch (cause) {
    throw failure(plugin, attachment, answer === "" ? "it returned no output" : `it returned an invalid result: ${answer}`, { cause });
  }
}

/** As plugins tell of failures. */
function complaintOf(answer: string): string | undefined {
  try {
    const { msg, details } = JSON.parse(answer) as { msg?: unknown; details?: unknown };
    return [msg, details].filter((part) => typeof part === "string" && part !== "").join(": ") || undefined;
  } catch {
    return undefined;
  }
}

export async function findPlugin(type: string, path: string): Promise<string | undefined> {
  for (const directory of path.split(":").filter(Boolean)) {
    const program = join(directory, type);
    if (await isThere(program, constants.X_OK)) return program;
  }
  return undefined;
}

async function find(type: string, network: string, path: string): Promise<string> {
  const program = await findPlugin(type, path);
  if (program !== undefined) return program;
  throw new MesarchError("refused", `network ${shown(network)} needs the CNI plugin ${shown(type)}, which is not in ${path}`, {
    remedy: "Install it on the agent's host (Debian package containernetworking-plugins), or specify its directory with --network-cni-plugins-dir.",
  });
}

function failure({ type }: PluginConfiguration, { network }: Attachment, why: string, detail: { readonly cause?: unknown } = {}): MesarchError {
  return new MesarchError("unavailable", `network ${shown(network.name)}: CNI plugin ${shown(type)}: ${shown(why.trim())}`, detail);
}

function shown(text: string): string {
  return printable(text.replace(/\s+/g, " ").slice(0, MAX_SHOWN));
}
