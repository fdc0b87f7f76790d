/** Network configurations as CNI has them: a file each, of one plugin (.conf) or of several in their order (.conflist). */
import { readdir, readFile } from "node:fs/promises";
import { extname, join } from "node:path";
import { fileTrouble } from "../base/file-errors.ts";
import { savedText } from "../base/saved-text.ts";
import { type Checked, accept, refuse } from "../model/checked.ts";
import type { WantedNetwork } from "../ports/networks.ts";

export interface PluginConfiguration {
  /** Name of the program. */
  readonly type: string;
  /** What it takes at run time, such as `portMappings`. */
  readonly capabilities?: Readonly<Record<string, unknown>>;
  readonly [more: string]: unknown;
}

export interface NetworkConfiguration {
  readonly name: string;
  /** Of the specification that its plugins are to follow; absent: the oldest. */
  readonly cniVersion?: string;
  /** Further versions that the configuration is valid in. */
  readonly cniVersions?: readonly string[];
  readonly plugins: readonly PluginConfiguration[];
}

/** What a directory has. Of several with one name the first counts, in the order of their files. */
export interface Configurations {
  readonly networks: ReadonlyMap<string, NetworkConfiguration>;
  /** What cannot be used of it, a clause each. */
  readonly troubles: readonly string[];
}

const EXTENSIONS = [".conf", ".conflist", ".json"];

/** As they are now: files come and go while an agent runs. Without a directory there are none. */
export async function readConfigurations(directory: string | undefined): Promise<Configurations> {
  if (directory === undefined) return { networks: new Map(), troubles: [] };
  let files: string[];
  try {
    files = (await readdir(directory)).filter((file) => EXTENSIONS.includes(extname(file))).sort();
  } catch (error) {
    return { networks: new Map(), troubles: [`${directory} cannot be read: ${fileTrouble(error)}`] };
  }
  const networks = new Map<string, NetworkConfiguration>();
  const troubles: string[] = [];
  for (const file of files) {
    const path = join(directory, file);
    const read = await readFile(path)
      .then(savedText)
      .then(parseConfiguration, (error: unknown) => refuse(fileTrouble(error)));
    if (!read.ok) troubles.push(`${path} cannot be used: ${read.error}`);
    else if (!networks.has(read.value.name)) networks.set(read.value.name, read.value);
  }
  return { networks, troubles };
}

export function parseConfiguration(text: string): Checked<NetworkConfiguration> {
  let written: unknown;
  try {
    written = JSON.parse(text);
  } catch {
    return refuse("it is not JSON");
  }
  if (!isObject(written)) return refuse("it is not a JSON object");
  const { name, cniVersion, cniVersions, plugins = [written] } = written;
  if (typeof name !== "string" || name === "") return refuse("it has no name");
  if (cniVersion !== undefined && typeof cniVersion !== "string") return refuse("its cniVersion is not a string");
  if (cniVersions !== undefined && !isStringList(cniVersions)) return refuse("its cniVersions is not a list of strings");
  if (!Array.isArray(plugins) || plugins.length === 0 || !plugins.every(isPlugin)) return refuse("one of its plugins has no type");
  return accept({ name, ...(cniVersion !== undefined && { cniVersion }), ...(cniVersions && { cniVersions }), plugins: plugins.map(withoutMapper) });
}

/** With a plugin that maps these ports, if they need one. */
export function withPorts({ plugins, ...network }: NetworkConfiguration, ports: WantedNetwork["ports"]): NetworkConfiguration {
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

/** The port mapper of Mesos only wraps another plugin, after which ours does the same. */
function withoutMapper(plugin: PluginConfiguration): PluginConfiguration {
  const { type, delegate } = plugin;
  return type === "mesos-cni-port-mapper" && isPlugin(delegate) ? delegate : plugin;
}

function isPlugin(value: unknown): value is PluginConfiguration {
  // It is looked for in directories, and must not lead out of them.
  return isObject(value) && typeof value["type"] === "string" && /^\.*[^/.][^/]*$/.test(value["type"]);
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
