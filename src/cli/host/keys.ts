/** The keys and certificates of a master's host. */
import { createPrivateKey, randomBytes, X509Certificate } from "node:crypto";
import { dirname } from "node:path";
import { isDue } from "../../security/own-identity.ts";
import { type EtcdAuthority, issueEtcdCertificate, makeEtcdAuthority, makeEtcdKey } from "../../security/etcd-authority.ts";
import { isIp } from "../../core/model/network/host-port.ts";
import { ownAddresses } from "../../util/net/own-address.ts";
import { readText, setAside } from "./files.ts";
import { isNotValidYet, shouldReplaceFutureCertificate } from "./future-certificate.ts";
import type { Host } from "./host.ts";
import type { HostPaths } from "./layout.ts";

/** The secrets that all masters of a cluster share. */
export interface ClusterKeys {
  readonly authorityKey: string;
  readonly etcd: EtcdAuthority;
}

/** Returns undefined unless all of the files exist. */
export async function readKeys(paths: HostPaths): Promise<ClusterKeys | undefined> {
  const [authorityKey, certificate, key] = await Promise.all([paths.authorityKey, paths.etcdCa, paths.etcdCaKey].map(readText));
  return authorityKey === undefined || certificate === undefined || key === undefined ? undefined : { authorityKey, etcd: { certificate, key } };
}

export async function newKeys(authorityKey = `${randomBytes(32).toString("hex")}\n`): Promise<ClusterKeys> {
  return { authorityKey, etcd: await makeEtcdAuthority(Date.now()) };
}

/** Writes the cluster's keys, and this host's key and certificate for etcd. Other keys that were there are kept under new names. */
export async function installKeys(host: Host, keys: ClusterKeys): Promise<void> {
  const { paths, files, record } = host;
  await replaceIfOther(host, paths.authorityKey, paths.authorityKey, keys.authorityKey);
  await replaceIfOther(host, dirname(paths.etcdCa), paths.etcdCa, keys.etcd.certificate);
  const key = (await readText(paths.memberKey)) ?? makeEtcdKey();
  await host.install(
    ["master", "etcd"],
    [
      { path: paths.authorityKey, text: keys.authorityKey, mode: 0o640, reader: "master" },
      { path: paths.etcdCaKey, text: keys.etcd.key, mode: 0o640, reader: "master" },
      { path: paths.etcdCa, text: keys.etcd.certificate, mode: 0o644 },
      { path: paths.memberKey, text: key, mode: 0o640, reader: "etcd" },
      { path: paths.masterKey, text: key, mode: 0o640, reader: "master" },
    ],
  );
  // A member accepts a peer only from an address in the peer's certificate, and this host may connect from any of its own.
  const subject = { name: record.name, hosts: [...new Set([record.address, "localhost", ...ownAddresses()])], key };
  const present = await readText(paths.etcdCertificate);
  const isUsable = present !== undefined && isValid(present, keys.etcd, record.address, key);
  await files.directory(dirname(paths.etcdCertificate), { mode: 0o755, owner: "master" });
  const cert = isUsable && !isNotValidYet(present) ? present : await issueEtcdCertificate(keys.etcd, subject, Date.now());
  const isKept = isUsable && (cert === present || !(await shouldReplaceFutureCertificate(host, { ca: keys.etcd.certificate, cert, key })));
  await files.write(paths.etcdCertificate, isKept ? present : cert, { mode: 0o644, owner: "master" });
}

async function replaceIfOther(host: Host, path: string, file: string, wanted: string): Promise<void> {
  const present = await readText(file);
  if (present === undefined || present.trim() === wanted.trim()) return;
  for (const daemon of ["master", "etcd"] as const) await host.supervisor.stop(daemon);
  host.note(`  the previous ${path} is kept as ${await setAside(path)}`);
}

function isValid(pem: string, authority: EtcdAuthority, address: string, key: string): boolean {
  try {
    const certificate = new X509Certificate(pem);
    return (
      certificate.verify(new X509Certificate(authority.certificate).publicKey) &&
      certificate.checkPrivateKey(createPrivateKey(key)) &&
      (isIp(address) ? certificate.checkIP(address) : certificate.checkHost(address)) !== undefined &&
      !isDue({ since: certificate.validFromDate.getTime(), until: certificate.validToDate.getTime() }, Date.now())
    );
  } catch {
    return false;
  }
}
