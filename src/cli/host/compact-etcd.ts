/** Recovers from a full etcd: discards its history, shrinks each member's file, and clears the alarm. It needs no master. */
import { MesarchError } from "../../util/base/errors.ts";
import { adminFailure, EtcdAdmin } from "../../master/etcd/admin.ts";
import { defragmentMember, roomToDefragment } from "../../master/etcd/defragment.ts";
import { isDenied } from "../../master/etcd/faults.ts";
import { QUOTA_METRIC, readMemberMetrics } from "../../master/etcd/member-metrics.ts";
import type { EtcdOptions } from "../../master/etcd/options.ts";
import { measuredSize } from "../output/render.ts";
import type { FreeDiskOf } from "./etcd-disks.ts";

const METRICS_TIMEOUT_MS = 5_000;
/** The leader accepts launches again below this share of the quota (13.3). */
const MAX_USED_SHARE = 0.75;

interface Target {
  readonly id: string;
  readonly name: string;
  readonly isLeader: boolean;
  readonly admin: EtcdAdmin;
}

/** Safe to repeat. If a member is down, lacks disk space or remains too full, it does the rest and then rejects. */
export async function compactEtcd(etcd: EtcdOptions, note: (line: string) => void, freeDiskOf: FreeDiskOf): Promise<void> {
  using connections = new DisposableStack();
  const first = connections.use(await EtcdAdmin.connect(etcd));
  const { revision } = await explained(first, first.position());
  const { targets, missing } = await findMembers(first, etcd, connections);
  const tooFull: string[] = [];
  const lackingRoom: string[] = [];
  // With the leader last, etcd's leadership moves only once.
  for (const { id, name, admin } of targets.toSorted((a, b) => Number(a.isLeader) - Number(b.isLeader))) {
    note(`compacting and defragmenting ${name}`);
    await explained(admin, admin.compact(revision));
    const neededBytes = roomToDefragment((await explained(admin, admin.status())).inUseBytes);
    const freeBytes = (await freeDiskOf(name)) ?? Infinity;
    if (freeBytes < neededBytes) {
      note("  not defragmented, because its disk lacks room");
      lackingRoom.push(`${name} needs ${measuredSize(neededBytes)}, and has ${measuredSize(freeBytes)}`);
      continue;
    }
    const { beforeBytes, afterBytes } = await explained(admin, defragmentMember(admin, targets.find((other) => other.id !== id)?.id));
    note(`  from ${measuredSize(beforeBytes)} to ${measuredSize(afterBytes)}`);
    const metrics = await readMemberMetrics(admin.endpoint, etcd.tls, METRICS_TIMEOUT_MS).catch(() => undefined);
    const quota = metrics?.get(QUOTA_METRIC) ?? 0;
    if (quota > 0 && afterBytes >= quota * MAX_USED_SHARE) tooFull.push(`${name} still uses ${measuredSize(afterBytes)} of ${measuredSize(quota)}`);
  }
  // A member that is still full raises the alarm again at its next write.
  await explained(first, first.clearAlarms("NOSPACE"));
  if (lackingRoom.length > 0) {
    throw new MesarchError("exhausted", `a defragmentation writes a second database, for which a disk lacks room: ${lackingRoom.join(", ")}`, {
      remedy: "Free space on the disk of /var/lib/mesarch/etcd on that host, and repeat this command there.",
    });
  }
  if (tooFull.length > 0) {
    throw new MesarchError("exhausted", `etcd has too little free space: ${tooFull.join(", ")}`, {
      remedy:
        "Raise quota-backend-bytes in /etc/mesarch/etcd.yaml, and run mesarch host restart etcd, on one host at a time. Then repeat this command.",
    });
  }
  if (missing.length > 0) {
    throw new MesarchError("unavailable", `these etcd members do not respond, and were not defragmented: ${missing.join(", ")}`, {
      remedy: "The others accept writes. Repeat this command when all members run.",
    });
  }
  note("etcd accepts writes");
}

/** The configured endpoints come first, because this host may be unable to reach the URL that a member advertises. */
async function findMembers(first: EtcdAdmin, etcd: EtcdOptions, connections: DisposableStack): Promise<{ targets: Target[]; missing: string[] }> {
  const voters = (await explained(first, first.members())).filter(({ isLearner }) => !isLearner);
  const endpoints = new Set([...etcd.endpoints, ...voters.map(({ clientUrl }) => clientUrl).filter((url) => url !== "")]);
  const identify = async (endpoint: string): Promise<Omit<Target, "name">> => {
    const admin = connections.use(await EtcdAdmin.connect({ ...etcd, endpoints: [endpoint] }));
    return { admin, id: (await admin.position()).memberId, isLeader: (await admin.status()).isLeader };
  };
  const reached = await Promise.all([...endpoints].map((endpoint) => identify(endpoint).catch(() => undefined)));
  const targets: Target[] = [];
  const missing: string[] = [];
  for (const { id, name, peerUrl } of voters) {
    const found = reached.find((member) => member?.id === id);
    if (found === undefined) missing.push(name || peerUrl);
    else targets.push({ ...found, name });
  }
  return { targets, missing };
}

export function explained<T>({ endpoint }: EtcdAdmin, call: Promise<T>): Promise<T> {
  return call.catch((error: unknown) => {
    if (isDenied(error)) {
      throw new MesarchError("refused", `the etcd member at ${endpoint} allows this only to its root`, {
        remedy: "Ask etcd's operator, or repeat this command with root's certificate in --etcd-cert and --etcd-key.",
      });
    }
    throw new MesarchError("unavailable", `the etcd member at ${endpoint} ${adminFailure(error)}`, {
      remedy: "Check its log and its free disk space, and repeat this command.",
    });
  });
}
