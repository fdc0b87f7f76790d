/** Runs the plugins of a network for one interface of a run, according to versions 0.1 to 1.1 of the CNI specification. */
import { constants } from "node:fs/promises";
import { join } from "node:path";
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import type { DnsSettings } from "../../core/model/containers/container-dns.ts";
import type { NetworkRequest } from "../../core/interfaces/networks.ts";
import type { NetworkConfiguration, PluginConfiguration } from "./configurations.ts";
import { isAccessible } from "./is-accessible.ts";
import { runExclusively } from "../util/run-exclusively.ts";
import { HostToolError } from "../util/host-tool-error.ts";

/** The stored record of a run's interface. It has everything that a later agent process needs to remove the interface. */
export interface Attachment {
  /** The name inside the run's namespace: eth0, eth1, … */
  readonly interface: string;
  /** The configuration at the time that the run joined. */
  readonly network: NetworkConfiguration;
  readonly wanted: NetworkRequest;
  /** The result of the last plugin that succeeded. */
  readonly result?: PluginResult;
  /** The first plugin failed, so the run never had this interface. */
  readonly isRejected?: boolean;
}

/** Addresses include their prefix length. Since version 0.3 they are in `ips`; earlier versions have at most one for each family. */
interface PluginResult {
  /** Those with a `sandbox` are in the run's namespace. */
  readonly interfaces?: readonly { readonly name: string; readonly mac?: string; readonly sandbox?: string }[];
  readonly ips?: readonly { readonly address: string; readonly gateway?: string }[];
  readonly ip4?: { readonly ip: string; readonly gateway?: string };
  readonly ip6?: { readonly ip: string; readonly gateway?: string };
  readonly dns?: DnsSettings;
}

/** Identifies the run and the namespace that plugins act on. */
export interface PluginTarget {
  readonly runId: string;
  /** The path of the namespace, or an empty string if it no longer exists. */
  readonly namespace: string;
  readonly lock: string;
}

export interface PluginsOptions {
  /** The plugin directories, separated by colons. */
  readonly path: string;
  readonly limitMs: number;
}

/** Limits the characters of a plugin's output in an error message. */
const MAX_MESSAGE_LENGTH = 500;
/**
 * These look for iptables chains that all containers share, and create those that are missing. Of two that do so at once, one
 * fails. They add only what is not there yet, so they can be run again: once for each of their chains at most.
 */
const SHARED_CHAINS = { plugins: ["firewall", "portmap"], lostRace: /CHAIN_USER_ADD failed \(File exists\)|Chain already exists/, retries: 3 };

/** Rejects with `refused` if one of the network's plugins is not installed. */
export async function checkPlugins({ plugins, name }: NetworkConfiguration, path: string): Promise<void> {
  for (const { type } of plugins) await find(type, name, path);
}

/** Runs ADD for each plugin of the network, and calls `onStep` after each. Rejects with a `MesarchError` that quotes the plugin's error. */
export async function addAttachment(
  attachment: Attachment,
  target: PluginTarget,
  options: PluginsOptions,
  onStep: (current: Attachment) => Promise<void>,
): Promise<Attachment> {
  let current = attachment;
  for (const plugin of attachment.network.plugins) {
    const output = await executeAdd(plugin, current, target, options).catch(async (error: unknown) => {
      if (current.result === undefined) await onStep({ ...current, isRejected: true });
      throw error;
    });
    current = { ...current, result: readResult(output, plugin, current) };
    await onStep(current);
  }
  return current;
}

/** Runs DEL for all plugins in reverse order, and continues after a failure. Rejects with the first error. */
export async function removeAttachments(attachments: readonly Attachment[], target: PluginTarget, options: PluginsOptions): Promise<void> {
  const failures: unknown[] = [];
  for (const attachment of attachments.toReversed()) {
    for (const plugin of attachment.network.plugins.toReversed()) {
      await execute("DEL", plugin, attachment, target, options).catch((error: unknown) => {
        // A configuration that a plugin rejects fails the same way for DEL, however often that is retried.
        if (attachment.isRejected !== true) failures.push(error);
      });
    }
  }
  if (failures.length > 0) throw failures[0];
}

export interface InterfaceInfo {
  /** The addresses with their prefix length. */
  readonly prefixes: readonly string[];
  readonly addresses: readonly string[];
  readonly gateways: readonly string[];
  readonly dns: DnsSettings;
}

/** Extracts the addresses and DNS settings from an attachment's result. Throws if the result is malformed. */
export function interfaceInfoOf({ result = {} }: Attachment): InterfaceInfo {
  const { ips = [], ip4, ip6, dns } = result;
  const all = [...ips, ...[ip4, ip6].flatMap((old) => (old ? [{ ...old, address: old.ip }] : []))];
  return {
    prefixes: all.map(({ address }) => address),
    addresses: all.map(({ address }) => address.replace(/\/.*/, "")),
    gateways: all.flatMap(({ gateway }) => gateway || []),
    dns: { ...dns, nameservers: (dns?.nameservers ?? []).map((server) => server.trim()) },
  };
}

/** Reruns the plugins that only add firewall rules; they skip existing rules. Rejects as `addAttachment` does. */
export async function addRulesAgain(attachment: Attachment, target: PluginTarget, options: PluginsOptions): Promise<void> {
  const plugins = attachment.network.plugins.filter(({ type }) => SHARED_CHAINS.plugins.includes(type));
  for (const plugin of plugins) await executeAdd(plugin, attachment, target, options);
}

async function executeAdd(plugin: PluginConfiguration, attachment: Attachment, target: PluginTarget, options: PluginsOptions): Promise<string> {
  for (let left = SHARED_CHAINS.plugins.includes(plugin.type) ? SHARED_CHAINS.retries : 0; ; left -= 1) {
    try {
      return await execute("ADD", plugin, attachment, target, options);
    } catch (error) {
      if (left === 0 || !SHARED_CHAINS.lostRace.test(toMesarchError(error).message)) throw error;
    }
  }
}

async function execute(
  command: "ADD" | "DEL",
  plugin: PluginConfiguration,
  attachment: Attachment,
  target: PluginTarget,
  options: PluginsOptions,
): Promise<string> {
  const program = await find(plugin.type, attachment.network.name, options.path);
  const environment = {
    CNI_COMMAND: command,
    CNI_CONTAINERID: target.runId,
    CNI_NETNS: target.namespace,
    CNI_IFNAME: attachment.interface,
    CNI_PATH: options.path,
  };
  const input = JSON.stringify(inputOf(plugin, attachment));
  const outcome = await runExclusively({ lock: target.lock, limitMs: options.limitMs, environment, input }, program).catch((cause: unknown) => {
    throw cause instanceof MesarchError ? cause : failure(plugin, attachment, toMesarchError(cause).message, { cause });
  });
  if (outcome.status === 0) return outcome.stdout;
  throw failure(plugin, attachment, parseErrorResult(outcome.stdout) ?? `${outcome.stderr || outcome.stdout} (status ${outcome.status})`);
}

/** Returns a plugin's standard input: its configuration and the runtime arguments of this run. */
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
  // Plugins written for Mesos expect the NetworkInfo in `args`.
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

function readResult(output: string, plugin: PluginConfiguration, attachment: Attachment): PluginResult {
  try {
    const result = JSON.parse(output) as PluginResult;
    if (typeof result !== "object") throw new TypeError("no object");
    interfaceInfoOf({ ...attachment, result });
    return result;
  } catch (cause) {
    throw failure(plugin, attachment, output === "" ? "it returned no output" : `it returned an invalid result: ${output}`, { cause });
  }
}

/** Returns the message of a CNI error result, or undefined if the output is not one. */
function parseErrorResult(output: string): string | undefined {
  try {
    const { msg, details } = JSON.parse(output) as { msg?: unknown; details?: unknown };
    return [msg, details].filter((part) => typeof part === "string" && part !== "").join(": ") || undefined;
  } catch {
    return undefined;
  }
}

export async function findPlugin(type: string, path: string): Promise<string | undefined> {
  for (const directory of path.split(":").filter(Boolean)) {
    const program = join(directory, type);
    if (await isAccessible(program, constants.X_OK)) return program;
  }
  return undefined;
}

async function find(type: string, network: string, path: string): Promise<string> {
  const program = await findPlugin(type, path);
  if (program !== undefined) return program;
  throw new HostToolError("refused", `network ${forMessage(network)} needs the CNI plugin ${forMessage(type)}, which is not in ${path}`, {
    remedy: "Install it on the agent's host (Debian package containernetworking-plugins), or specify its directory with --network-cni-plugins-dir.",
  });
}

function failure({ type }: PluginConfiguration, { network }: Attachment, why: string, detail: { readonly cause?: unknown } = {}): MesarchError {
  return new MesarchError("unavailable", `network ${forMessage(network.name)}: CNI plugin ${forMessage(type)}: ${forMessage(why.trim())}`, detail);
}

function forMessage(text: string): string {
  return printable(text.replace(/\s+/g, " ").slice(0, MAX_MESSAGE_LENGTH));
}
