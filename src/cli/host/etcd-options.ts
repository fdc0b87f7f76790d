/** Lets commands that use etcd directly find it in the master's configuration file. */
import { existsSync } from "node:fs";
import type { Command } from "commander";
import { isIp, isIpv6 } from "../../core/model/network/host-port.ts";
import { hasAddress } from "../../util/net/host-address.ts";
import { compile, type Compiled, settingsOf } from "../config/compile.ts";
import { envName, kebab, path } from "../config/declare.ts";
import { checkEtcd, type EtcdConfig, etcdOptions } from "../config/etcd-options.ts";
import { readConfigFile } from "../config/file.ts";
import { rootOptions } from "../config/host-options.ts";
import type { Io } from "../io.ts";
import { ETCD_PORTS, hostPaths } from "./layout.ts";
import { readRecord } from "./record.ts";

export const hostEtcdOptions = {
  config: path({
    doc: "A master's configuration file, from which the etcd options are read; default: /etc/mesarch/master.yaml, unless etcd-endpoints is set",
  }),
  ...rootOptions,
  ...etcdOptions,
};

export const hostEtcdSources = { env: ["root", ...Object.keys(etcdOptions)] };

/** Returns the master's configuration file from which the options are read, if any. */
export function masterConfigOf({ values, origins }: Compiled<typeof hostEtcdOptions>): string | undefined {
  const ownFile = hostPaths(values.root).config("master");
  return values.config ?? (origins.etcdEndpoints === "default" && existsSync(ownFile) ? ownFile : undefined);
}

/** Flags and variables override the file. Rejects with `ConfigError` or `UsageError`. */
export async function etcdConfigOf(compiled: Compiled<typeof hostEtcdOptions>, command: Command, io: Io): Promise<EtcdConfig> {
  const { values, origins } = compiled;
  const ownFile = hostPaths(values.root).config("master");
  const name = masterConfigOf(compiled);
  const names = Object.keys(etcdOptions).map(kebab);
  const all = name === undefined ? [] : [...settingsOf(await readConfigFile(name))];
  const file = name === undefined ? undefined : { path: name, values: Object.fromEntries(all.filter(([key]) => names.includes(key))) };
  const env = Object.fromEntries(Object.keys(etcdOptions).map((key) => [envName(key), io.env[envName(key)]]));
  const config = compile(etcdOptions, { flags: command.opts(), env, file }, checkEtcd).values;
  if (name !== ownFile || origins.etcdEndpoints !== "default") return config;
  return { ...config, etcdEndpoints: [...config.etcdEndpoints, ...(await loopbackEndpoints(values.root))] };
}

/** After the host has lost its recorded address, its member can still be reached on loopback. */
async function loopbackEndpoints(root: string): Promise<string[]> {
  const address = (await readRecord(hostPaths(root)).catch(() => undefined))?.address;
  if (address === undefined || !isIp(address) || hasAddress(address)) return [];
  return [`https://${isIpv6(address) ? "[::1]" : "127.0.0.1"}:${ETCD_PORTS.client}`];
}
