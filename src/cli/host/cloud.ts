/** The `--cloud` option of setup and join. */
import { existsSync } from "node:fs";
import { timeoutSignal } from "../../util/async/abort.ts";
import { providerOf, readInstance } from "../cloud/cloud.ts";
import { type CloudConfig, cloudOptions } from "../config/cloud-options.ts";
import { compile, settingsOf } from "../config/compile.ts";
import { readConfigFile } from "../config/file.ts";
import type { SetupConfig } from "../config/host-options.ts";
import type { Host, Step } from "./host.ts";
import type { HostPaths } from "./layout.ts";

const CLOUD_DAEMONS = ["master", "agent"] as const;
/** Longer than all attempts together, so that a failure is reported with its cause. */
const METADATA_TIMEOUT_MS = 120_000;

/** Returns undefined, without a request, unless the command or a daemon's configuration names a cloud. */
export async function cloudAddress(config: Partial<CloudConfig>, paths: HostPaths): Promise<string | undefined> {
  const provider = providerOf(await cloudOf(config, paths));
  return provider && (await readInstance(provider, { signal: timeoutSignal(METADATA_TIMEOUT_MS) })).address;
}

export function cloudSteps(host: Host, config: SetupConfig): Step[] {
  if (config.cloud === undefined) return [];
  const daemons = CLOUD_DAEMONS.filter((daemon) => host.record.daemons.includes(daemon));
  const run = async (): Promise<void> => {
    const { cloud, cloudMetadataUrl: url } = await cloudOf(config, host.paths);
    const managed = { cloud, ...(url !== undefined && { "cloud-metadata-url": url }) };
    for (const daemon of daemons) await host.configure(daemon, { managed, defaults: {} });
  };
  return [{ title: `Write "cloud: ${config.cloud}" to ${daemons.map((daemon) => host.paths.config(daemon)).join(" and ")}`, run }];
}

/** The command's options take precedence over those in the files. */
async function cloudOf(given: Partial<CloudConfig>, paths: HostPaths): Promise<CloudConfig> {
  let { cloud, cloudMetadataUrl } = given;
  for (const path of CLOUD_DAEMONS.map((daemon) => paths.config(daemon)).filter((each) => existsSync(each))) {
    const settings = [...settingsOf(await readConfigFile(path))].filter(([key]) => key === "cloud" || key === "cloud-metadata-url");
    const { values } = compile(cloudOptions, { file: { path, values: Object.fromEntries(settings) } });
    cloud ??= values.cloud;
    cloudMetadataUrl ??= values.cloudMetadataUrl;
  }
  return { cloud, cloudMetadataUrl };
}
