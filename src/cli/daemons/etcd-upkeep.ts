/** The duties of a master towards an etcd that `mesarch setup` created: its certificate, its members, and new masters. */
import { readFile } from "node:fs/promises";
import { backgroundClock, type Clock } from "../../util/async/clock.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { replaceFile } from "../../util/files/replace-file.ts";
import type { EtcdOptions } from "../../master/etcd/options.ts";
import type { MasterOptions } from "../../master/options.ts";
import type { ChoreFailures } from "../../master/reporting/chore-failures.ts";
import type { ClusterAuthorityOptions } from "../../security/cluster-authority.ts";
import { type EtcdAuthority, renewedEtcdCertificate } from "../../security/etcd-authority.ts";
import type { MasterConfig } from "../config/master-options.ts";
import { sharedSettings } from "../config/shared-settings.ts";
import { etcdEndpoints } from "./etcd-access.ts";
import type { ReloadContext } from "./watch-files.ts";

const CHECK_INTERVAL_MS = 3_600_000;
const RETRY_MS = 60_000;

type Log = ReloadContext["log"];
type CertificateFiles = Pick<MasterConfig, "etcdCa" | "etcdCaKey" | "etcdCert" | "etcdKey">;

/**
 * Renews the file of `etcd-cert` now and whenever that is due. The key stays the same, so one rename completes a renewal.
 * The master reloads the file, and an etcd member that shares it reads it for each new connection.
 */
export async function keepEtcdCertificate(config: CertificateFiles, log: Log, chores: ChoreFailures, clock: Clock = backgroundClock): Promise<void> {
  if (config.etcdCaKey === undefined) return;
  const path = config.etcdCert!;
  let pauseMs = CHECK_INTERVAL_MS;
  try {
    const [authority, current, key] = await Promise.all([readAuthority(config), readFile(path, "utf8"), readFile(config.etcdKey!, "utf8")]);
    const renewed = await renewedEtcdCertificate(authority, current, key, clock.wall());
    if (renewed !== undefined) {
      // etcd runs as another user.
      await replaceFile(path, renewed, { mode: 0o644, isDurable: true });
      log.info("the certificate for etcd was renewed", { path });
    }
    chores.clear("certificate");
  } catch (error) {
    const cause = fileTrouble(error);
    if (chores.add("certificate", cause)) log.warn(`the certificate for etcd cannot be renewed: ${cause}`, { path });
    pauseMs = RETRY_MS;
  }
  clock.after(pauseMs, () => void keepEtcdCertificate(config, log, chores, clock));
}

/**
 * Returns the options that make the master follow etcd's membership, if there is a file for the members. A second file has the highest
 * number of members so far, because etcd does not report that one was removed.
 */
export async function rememberEtcdMembers(
  { etcdMembersFile: path }: Pick<MasterConfig, "etcdMembersFile">,
  log: Log,
): Promise<Pick<EtcdOptions, "onMembers"> & Pick<MasterOptions, "memberCounts">> {
  if (path === undefined) return {};
  const peakPath = `${path}.peak`;
  let peak = Number(/^\d{1,3}$/m.exec(await readFile(peakPath, "utf8").catch(() => ""))?.[0] ?? 0);
  let current: number | undefined;
  let writing = Promise.resolve();
  return {
    memberCounts: () => (current === undefined ? undefined : { left: current, before: peak }),
    onMembers: (endpoints) => {
      log.info("etcd's members", { endpoints });
      current = endpoints.length;
      peak = Math.max(peak, current);
      writing = writing
        .then(() => replaceFile(path, membersText(endpoints), { isDurable: true }))
        .then(() => replaceFile(peakPath, `${peak}\n`, { isDurable: true }))
        .catch((error: unknown) => log.warn(`the members of etcd cannot be saved: ${fileTrouble(error)}`, { path }));
    },
  };
}

export function membersText(endpoints: readonly string[]): string {
  return endpoints.map((endpoint) => `${endpoint}\n`).join("");
}

export function etcdAccessForJoins(config: MasterConfig): ClusterAuthorityOptions["etcdAccess"] {
  if (config.etcdCaKey === undefined) return undefined;
  return async () => {
    const { certificate, key } = await readAuthority(config);
    return {
      etcdCaCertificate: certificate,
      etcdCaKey: key,
      etcdEndpoints: await etcdEndpoints(config),
      etcdPrefix: config.etcdPrefix,
      settings: sharedSettings(config, process.env),
    };
  };
}

async function readAuthority({ etcdCa, etcdCaKey }: CertificateFiles): Promise<EtcdAuthority> {
  return { certificate: await readFile(etcdCa!, "utf8"), key: await readFile(etcdCaKey!, "utf8") };
}
