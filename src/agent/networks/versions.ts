/** Chooses the version of the CNI specification that a network's plugins are called with. */
import { stat } from "node:fs/promises";
import { searchPath } from "../../util/programs/environment.ts";
import { runProgram } from "../../util/programs/run-program.ts";
import { ipamOf, isStringList, type NetworkConfiguration } from "./configurations.ts";
import { findPlugin, type PluginsOptions } from "./plugins.ts";

/** Versions with the same configuration and result format, as far as it is used here. The newest comes first. */
const INTERCHANGEABLE = ["1.1.0", "1.0.0", "0.4.0", "0.3.1", "0.3.0"];
const KNOWN = [...INTERCHANGEABLE, "0.2.0", "0.1.0"];

/**
 * Returns the newest version that the configuration lists and every plugin supports, or else the newest interchangeable one that
 * every plugin supports. If both fail, the configured version stays, and the plugin's own error explains the mismatch.
 */
export function chooseVersion({ cniVersion, cniVersions = [] }: NetworkConfiguration, supported: readonly (readonly string[])[]): string | undefined {
  const listed = KNOWN.filter((version) => version === cniVersion || cniVersions.includes(version));
  const candidates = listed.some((version) => INTERCHANGEABLE.includes(version)) ? [...listed, ...INTERCHANGEABLE] : listed;
  return candidates.find((version) => supported.every((versions) => versions.includes(version))) ?? cniVersion ?? listed[0];
}

export class PluginVersions {
  readonly #options: PluginsOptions;
  /** By the path of a plugin. `build` changes when the plugin is replaced. */
  readonly #cache = new Map<string, { readonly build: string; readonly versions: Promise<string[] | undefined> }>();

  constructor(options: PluginsOptions) {
    this.#options = options;
  }

  /** A plugin that is missing or does not report its versions does not restrict the choice. */
  async negotiate(network: NetworkConfiguration): Promise<NetworkConfiguration> {
    if (network.cniVersion === undefined && network.cniVersions === undefined) return network;
    const types = network.plugins.flatMap((plugin) => [plugin, ipamOf(plugin) ?? []].flat().map(({ type }) => type));
    const supported = await Promise.all(types.map((type) => this.#versionsOf(type)));
    const cniVersion = chooseVersion(network, supported.filter(isStringList));
    return cniVersion === undefined ? network : { ...network, cniVersion };
  }

  async #versionsOf(type: string): Promise<string[] | undefined> {
    const program = await findPlugin(type, this.#options.path);
    if (program === undefined) return undefined;
    const { ino, ctimeMs } = await stat(program);
    const build = `${ino}/${ctimeMs}`;
    const cached = this.#cache.get(program);
    const entry = cached?.build === build ? cached : { build, versions: queryVersions(program, this.#options) };
    this.#cache.set(program, entry);
    const versions = await entry.versions;
    // The failure may be temporary.
    if (versions === undefined) this.#cache.delete(program);
    return versions;
  }
}

function queryVersions(program: string, { path, limitMs }: PluginsOptions): Promise<string[] | undefined> {
  const env = { PATH: searchPath(), CNI_COMMAND: "VERSION", CNI_PATH: path };
  const input = JSON.stringify({ cniVersion: "1.0.0" });
  return runProgram(program, [], { timeoutMs: limitMs, cwd: "/", env, input, acceptsAnyStatus: true }).then(
    ({ stdout }) => parseVersions(stdout),
    () => undefined,
  );
}

function parseVersions(output: string): string[] | undefined {
  try {
    const { supportedVersions } = JSON.parse(output) as { readonly supportedVersions?: unknown };
    return isStringList(supportedVersions) ? supportedVersions : undefined;
  } catch {
    return undefined;
  }
}
