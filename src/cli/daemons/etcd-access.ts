/** Builds the etcd connection options from the configuration. */
import { MesarchError } from "../../util/base/errors.ts";
import { readBounded } from "../../util/files/read-bounded.ts";
import { ConfigError } from "../config/compile.ts";
import type { EtcdConfig } from "../config/etcd-options.ts";
import { trustHostAuthorities } from "../../util/net/host-trust.ts";
import type { RestorePort } from "../../core/interfaces/registry.ts";
import type { EtcdOptions } from "../../master/etcd/options.ts";
import { readClientTls } from "../security/client-tls.ts";
import { timeoutSignal } from "../../util/async/abort.ts";

/** Rejects with `ConfigError` if the TLS files are unusable. A failed connection would not reveal the cause. */
export async function etcdAccess(config: EtcdConfig): Promise<EtcdOptions> {
  const { tls, problems } = await readEtcdTls(config);
  if (problems.length > 0) throw new ConfigError(problems);
  if (tls === undefined && config.etcdEndpoints.some((url) => url.startsWith("https:"))) trustHostAuthorities();
  return { endpoints: await etcdEndpoints(config), prefix: config.etcdPrefix, ...(tls === undefined ? {} : { tls }) };
}

/** Returns the configured endpoints, and those of the members file. A damaged file is ignored: the master writes it again. */
export async function etcdEndpoints({ etcdEndpoints: configured, etcdMembersFile: path }: EtcdConfig): Promise<string[]> {
  const lines = path === undefined ? [] : (await readBounded(path).then(String, () => "")).split("\n");
  const scheme = configured[0]?.split(":")[0];
  return [...new Set([...configured, ...lines.filter((line) => line.startsWith(`${scheme}://`) && /^\w+:\/\/[^/\s]+:\d+$/.test(line))])];
}

const TIMEOUT_MS = 10_000;

/** Runs `act` directly on the registry in etcd, without a master. Rejects with `timed_out` if etcd does not respond. */
export async function withRegistry<T>(config: EtcdConfig, act: (port: RestorePort, signal: AbortSignal) => Promise<T>): Promise<T> {
  return withRegistryAt(await etcdAccess(config), act);
}

export async function withRegistryAt<T>(etcd: EtcdOptions, act: (port: RestorePort, signal: AbortSignal) => Promise<T>): Promise<T> {
  const { connectForRestore } = await import("../../master/etcd/restore.ts");
  await using port = connectForRestore(etcd);
  const signal = timeoutSignal(TIMEOUT_MS);
  return await act(port, signal).catch((error: unknown) => {
    if (!signal.aborted) throw error;
    throw new MesarchError("timed_out", `etcd at ${etcd.endpoints.join(", ")} did not answer within ${TIMEOUT_MS / 1_000} s`, {
      remedy: "Check --etcd-endpoints, and that a majority of the etcd members is running.",
    });
  });
}

/** Reads the TLS files for etcd. Each reported problem names the option, the file and the cause. */
export function readEtcdTls({ etcdCa: ca, etcdCert: cert, etcdKey: key }: EtcdConfig): ReturnType<typeof readClientTls> {
  return readClientTls("etcd", { ca, cert, key });
}
