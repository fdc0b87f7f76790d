/** The checks before a command moves a host's etcd member, or sets its data or keys aside. They change nothing. */
import { statfs } from "node:fs/promises";
import { dirname } from "node:path";
import { hostOf, isAnyAddress, isIp } from "../../core/model/network/host-port.ts";
import { EtcdAdmin } from "../../master/etcd/admin.ts";
import { type EtcdAuthority, issueEtcdCertificate, makeEtcdKey } from "../../security/etcd-authority.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { hasAddress, leadsHere, primaryAddress } from "../../util/net/host-address.ts";
import { acceptsConnections } from "../../util/net/ports.ts";
import { measuredSize } from "../output/render.ts";
import type { Snapshot } from "../snapshot/snapshot-file.ts";
import { clientUrl, peerUrl } from "./configs.ts";
import { knownMembers } from "./etcd-failure.ts";
import { nameInUseError } from "./etcd-member.ts";
import type { Host } from "./host.ts";
import { ETCD_PORTS } from "./layout.ts";
import { joinAction } from "./membership.ts";

const LISTEN_OPTIONS = [
  ["etcd", "listen-client-urls"],
  ["etcd", "listen-peer-urls"],
  ["master", "ip"],
] as const;
/** A new member allocates a log file of this size before it starts. */
const ETCD_LOG_BYTES = 64_000_000;

export async function requireSpaceFor(host: Host, { rows }: Snapshot): Promise<void> {
  const dataBytes = rows.values().reduce((sum, row) => sum + row.length, 0);
  await requireSpace(host, dataBytes);
}

/** Rejects only if a new member certainly cannot hold the data. The previous data stays on the disk. */
async function requireSpace({ paths }: Host, dataBytes: number): Promise<void> {
  const directory = paths.state("etcd");
  const disk = await statfs(directory).catch(() => statfs(dirname(directory)).catch(() => undefined));
  // Some network file systems report no size.
  if (disk === undefined || disk.blocks === 0) return;
  const free = disk.bavail * disk.bsize;
  const needed = dataBytes + ETCD_LOG_BYTES;
  if (free >= needed) return;
  const message = `the disk of ${directory} has ${measuredSize(free)} free, and a new etcd needs at least ${measuredSize(needed)}`;
  throw new MesarchError("exhausted", message, { remedy: "Nothing was changed. Free up space there, and run the command again." });
}

/** Rejects unless etcd and the master can listen as they are configured, and can be reached at the host's address. */
export async function requireUsableAddress(host: Host): Promise<void> {
  const { address } = host.record;
  if (!(await leadsHere(address, ETCD_PORTS.client))) {
    throw new MesarchError("invalid", `${address} is not an address of this host`, {
      remedy: `Nothing was changed. Run the command with one that is, such as --address ${await primaryAddress()}.`,
    });
  }
  for (const [daemon, option] of LISTEN_OPTIONS) {
    const listed = (await host.setting(daemon, option))?.split(",").map(hostIn);
    const missing = listed?.find((each) => isIp(each) && !isAnyAddress(each) && !hasAddress(each));
    if (missing === undefined) continue;
    throw new MesarchError("invalid", `${option} in ${host.paths.config(daemon)} names ${missing}, which is not an address of this host`, {
      remedy: "Nothing was changed. Correct or remove that option, and run the command again.",
    });
  }
}

/** etcd records a member's new address like any other write, so it needs a quorum. */
export async function requireMovable(host: Host, previous: string): Promise<void> {
  const { address } = host.record;
  await requireUsableAddress(host);
  // This host may be a copy of a member that still runs.
  if (await hasEtcd(previous)) {
    throw new MesarchError("conflict", `an etcd member still answers at ${previous}`, {
      remedy: "Nothing was changed. If it is this host's, first run mesarch host stop etcd. Otherwise see docs/cluster/hosts.md.",
    });
  }
  const known = await knownMembers(host.paths);
  const others = known.filter((url) => url !== clientUrl(previous) && url !== clientUrl(address)).map(hostIn);
  const answers = await Promise.all(others.map(hasEtcd));
  const silent = others.filter((_, index) => !answers[index]);
  if (2 * silent.length < others.length + 1) return;
  throw new MesarchError("unavailable", `etcd would have no quorum, because no member answers at ${silent.join(", ")}`, {
    remedy: "Nothing was changed. Start those hosts. If their addresses have changed too, see docs/cluster/hosts.md.",
  });
}

/** Rejects unless the cluster's etcd answers this host, fits on its disk, and has no other member of its name. The certificate is not stored. */
export async function requireJoinable(host: Host, authority: EtcdAuthority, endpoints: readonly string[]): Promise<void> {
  const { name, address } = host.record;
  await requireUsableAddress(host);
  const key = makeEtcdKey();
  const certificate = await issueEtcdCertificate(authority, { name, hosts: [address], key }, Date.now());
  const tls = { ca: Buffer.from(authority.certificate), certificate: Buffer.from(certificate), key: Buffer.from(key) };
  using admin = await EtcdAdmin.connect({ endpoints, tls });
  const action = joinAction(await admin.members(), { name, peerUrl: peerUrl(address), hasData: true });
  if (action.kind === "nameInUse") throw nameInUseError(action.member);
  await requireSpace(host, (await admin.status()).inUseBytes);
}

function hasEtcd(host: string): Promise<boolean> {
  return acceptsConnections({ host, port: ETCD_PORTS.client });
}

function hostIn(urlOrAddress: string): string {
  return hostOf(URL.parse(urlOrAddress)?.hostname || urlOrAddress);
}
