/** Defragments etcd's members without interrupting the cluster. A member serves no requests while it rewrites its database. */
import { delay } from "../../util/async/abort.ts";
import { EtcdAdmin, type EtcdMember } from "./admin.ts";
import type { EtcdOptions } from "./options.ts";
import type { MemberSize } from "./size.ts";
import { hasUnsafeDefragmentation } from "./versions.ts";

const MIB = 1024 ** 2;
/** etcd reuses the free pages of its file, so a smaller gain is not worth the work. */
const MIN_GAIN_BYTES = 64 * MIB;
/** Without a spare voter the cluster waits, so the rewrite must take far less than a master's lease. */
const MAX_BLOCKING_BYTES = 32 * MIB;
/** Masters send their requests to the member that leads, and poll the others only every two seconds. */
const REDIRECT_MS = 3_000;
/** etcd sends a snapshot to a member that is 5,000 entries behind. */
const MAX_MISSED_WRITES = 2_500;
/** A low estimate. */
const REWRITTEN_BYTES_PER_SECOND = 20 * MIB;
/** Outside the registry's prefix, which always contains a slash. */
const LOCK_KEY = "mesarch-defragmentation";
/** Longer than the timeout of a defragmentation. */
const LOCK_SECONDS = 900;

export interface MemberFacts extends MemberSize {
  readonly voters: number;
  readonly freeDiskBytes: number;
}

export interface Shrinkage {
  readonly beforeBytes: number;
  readonly afterBytes: number;
}

/** etcd writes a new file before it deletes the old one. Before 3.4.35 and 3.5.17, it crashes if the disk fills meanwhile. */
export function roomToDefragment(inUseBytes: number): number {
  return 1.1 * inUseBytes + MIN_GAIN_BYTES;
}

/** Whether the member could fall so far behind that it gets a snapshot, and has a version that this can corrupt. */
export function risksCorruption(version: string, inUseBytes: number, writesPerSecond: number): boolean {
  const seconds = 1 + inUseBytes / REWRITTEN_BYTES_PER_SECOND;
  return hasUnsafeDefragmentation(version) && writesPerSecond * seconds > MAX_MISSED_WRITES;
}

export function shouldDefragment({ fileBytes, inUseBytes, voters, freeDiskBytes }: MemberFacts, minGainBytes = MIN_GAIN_BYTES): boolean {
  const isWorthwhile = fileBytes - inUseBytes >= Math.max(minGainBytes, fileBytes / 2);
  // An automatic defragmentation can wait, so it has a wider margin than `roomToDefragment`.
  const fitsOnDisk = freeDiskBytes >= 2 * inUseBytes + MIN_GAIN_BYTES;
  return isWorthwhile && fitsOnDisk && (voters >= 3 || inUseBytes <= MAX_BLOCKING_BYTES);
}

export interface OwnMember {
  readonly name: string;
  readonly freeDiskBytes: number;
  readonly minGainBytes?: number;
}

/** Returns undefined without a change unless it is worthwhile, all members are healthy, and no other is being defragmented. */
export async function defragmentIfWorthwhile(etcd: EtcdOptions, { name, freeDiskBytes, minGainBytes }: OwnMember): Promise<Shrinkage | undefined> {
  using any = await EtcdAdmin.connect(etcd).catch(() => undefined);
  const members = (await any?.members()) ?? [];
  const own = members.find((member) => member.name === name);
  if (own === undefined || members.some(({ isLearner, clientUrl }) => isLearner || clientUrl === "")) return undefined;
  using admin = new EtcdAdmin(own.clientUrl, etcd.tls);
  const status = await admin.status().catch(() => undefined);
  if (status === undefined || !shouldDefragment({ ...status, voters: members.length, freeDiskBytes }, minGainBytes)) return undefined;
  if (!(await areHealthy(members, etcd))) return undefined;
  if (members.length > 1 && risksCorruption(status.version, status.inUseBytes, await writeRate(admin))) return undefined;
  const unlock = await admin.tryLock(LOCK_KEY, LOCK_SECONDS);
  if (unlock === undefined) return undefined;
  // After an error the member may still be at work, so the lock stays until it expires.
  const shrinkage = await defragmentMember(admin, members.find((member) => member !== own)?.id);
  await unlock();
  return shrinkage;
}

/** Counts the writes of one second. */
async function writeRate(admin: EtcdAdmin): Promise<number> {
  const before = await admin.position();
  await delay(1_000);
  return Number((await admin.position()).revision) - Number(before.revision);
}

async function areHealthy(members: readonly EtcdMember[], etcd: EtcdOptions): Promise<boolean> {
  const checks = members.map(async ({ clientUrl }) => {
    using _admin = await EtcdAdmin.connect({ ...etcd, endpoints: [clientUrl] });
  });
  return (await Promise.allSettled(checks)).every(({ status }) => status === "fulfilled");
}

/** A blocked etcd leader would block all writes, so it first hands over to `successorId`. The leading master is not affected by that. */
export async function defragmentMember(admin: EtcdAdmin, successorId: string | undefined): Promise<Shrinkage> {
  const before = await admin.status();
  if (before.isLeader && successorId !== undefined) {
    await admin.moveLeader(successorId);
    await delay(REDIRECT_MS);
  }
  await admin.defragment();
  // This read returns when the member has caught up with the others.
  await admin.position();
  return { beforeBytes: before.fileBytes, afterBytes: (await admin.status()).fileBytes };
}
