/** Reads CNI network configurations. Each file has one plugin (.conf) or an ordered list of plugins (.conflist). */
import { readdir, readFile } from "node:fs/promises";
import { extname, join } from "node:path";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { decodeTextFile } from "../../util/text/decode-text-file.ts";
import { type Checked, accept, refuse } from "../../core/model/checked.ts";
import type { NetworkRequest } from "../../core/interfaces/networks.ts";

export interface PluginConfiguration {
  /** The name of the plugin's executable. */
  readonly type: string;
  /** The runtime arguments that the plugin accepts, such as `portMappings`. */
  readonly capabilities?: Readonly<Record<string, unknown>>;
  readonly [more: string]: unknown;
}

export interface NetworkConfiguration {
  readonly name: string;
  /** The version of the CNI specification that the plugins must follow. Default: the oldest. */
  readonly cniVersion?: string;
  /** Further versions that the configuration is valid in. */
  readonly cniVersions?: readonly string[];
  readonly plugins: readonly PluginConfiguration[];
}

/** The configurations in a directory. If several have the same name, the first in file name order is used. */
export interface Configurations {
  readonly networks: ReadonlyMap<string, NetworkConfiguration>;
  /** One message for each file or directory that cannot be used. */
  readonly errors: readonly string[];
}

const EXTENSIONS = [".conf", ".conflist", ".json"];

/** Reads the directory on every call, because files may change while the agent runs. Returns no networks if `directory` is undefined. */
export async function readConfigurations(directory: string | undefined): Promise<Configurations> {
  if (directory === undefined) return { networks: new Map(), errors: [] };
  let files: string[];
  try {
    files = (await readdir(directory)).filter((file) => EXTENSIONS.includes(extname(file))).sort();
  } catch (error) {
    return { networks: new Map(), errors: [`${directory} cannot be read: ${fileTrouble(error)}`] };
  }
  const networks = new Map<string, NetworkConfiguration>();
  const errors: string[] = [];
  for (const file of files) {
    const path = join(directory, file);
    const read = await readFile(path)
      .then(decodeTextFile)
      .then(parseConfiguration, (error: unknown) => refuse(fileTrouble(error)));
    if (!read.ok) errors.push(`${path} cannot be used: ${read.error}`);
    else if (!networks.has(read.value.name)) networks.set(read.value.name, read.value);
  }
  return { networks, errors };
}

export function parseConfiguration(text: string): Checked<NetworkConfiguration> {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch {
    return refuse("it is not JSON");
  }
  if (!isObject(parsed)) return refuse("it is not a JSON object");
  const { name, cniVersion, cniVersions, plugins = [parsed] } = parsed;
  if (typeof name !== "string" || name === "") return refuse("it has no name");
  if (cniVersion !== undefined && typeof cniVersion !== "string") return refuse("its cniVersion is not a string");
  if (cniVersions !== undefined && !isStringList(cniVersions)) return refuse("its cniVersions is not a list of strings");
  if (!Array.isArray(plugins) || plugins.length === 0 || !plugins.every(isPlugin)) return refuse("one of its plugins has no type");
  return accept({ name, ...(cniVersion !== undefined && { cniVersion }), ...(cniVersions && { cniVersions }), plugins: plugins.map(withoutMapper) });
}

/** Adds the `portmap` plugin if ports are requested and no plugin of the network maps them. */
export function withPorts({ plugins, ...network }: NetworkConfiguration, ports: NetworkRequest["ports"]): NetworkConfiguration {
  const isMapped = ports.length === 0 || plugins.some(({ capabilities }) => capabilities?.["portMappings"] === true);
  return { ...network, plugins: isMapped ? plugins : [...plugins, PORT_MAPPER] };
}

/** Adds a plugin that sets the MAC address, if one is requested. Old versions of `bridge` and `macvlan` cannot set it. */
export function withMacAddress(network: NetworkConfiguration, mac: string | undefined): NetworkConfiguration {
  if (mac === undefined || network.plugins.some(({ capabilities }) => capabilities?.["mac"] === true)) return network;
  return { ...network, plugins: [...network.plugins, { type: "tuning", capabilities: { mac: true } }] };
}

export function isStringList(value: unknown): value is string[] {
  return Array.isArray(value) && value.every((item) => typeof item === "string");
}

/** The IPAM section of a plugin's configuration, which names a plugin too. */
export function ipamOf({ ipam }: PluginConfiguration): PluginConfiguration | undefined {
  return isPlugin(ipam) ? ipam : undefined;
}

export const PORT_MAPPER: PluginConfiguration = { type: "portmap", capabilities: { portMappings: true }, snat: true };

/** Replaces the Mesos port mapper with the plugin that it wraps. `withPorts` adds an equivalent mapper. */
function withoutMapper(plugin: PluginConfiguration): PluginConfiguration {
  const { type, delegate } = plugin;
  return type === "mesos-cni-port-mapper" && isPlugin(delegate) ? delegate : plugin;
}

function isPlugin(value: unknown): value is PluginConfiguration {
  // The type is used as a file name in the plugin directories, and must not escape them.
  return isObject(value) && typeof value["type"] === "string" && /^\.*[^/.][^/]*$/.test(value["type"]);
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
