/** Finds the members behind etcd's CORRUPT alarm. etcd applies no writes during that alarm, so the members' checksums are comparable. */
import { EtcdAdmin, type EtcdMember } from "./admin.ts";
import type { EtcdOptions } from "./options.ts";

export interface CheckedMember extends EtcdMember {
  /** Undefined if the member does not respond. */
  readonly checksum: string | undefined;
  /** 0 if the member does not respond. */
  readonly revision: number;
}

export type Corruption =
  /** These members must be replaced. They are fewer than half. */
  | { readonly kind: "minority"; readonly corrupt: readonly CheckedMember[]; readonly sound: readonly CheckedMember[] }
  /** All members have the same data, and only the alarm is left. */
  | { readonly kind: "alarmOnly" }
  /** The checksums of these members are needed for a decision. */
  | { readonly kind: "undecided"; readonly silent: readonly CheckedMember[] }
  /** No majority of the members has the same data. */
  | { readonly kind: "noMajority" };

/**
 * The checksums take precedence over the alarm. etcd's leader raises it for the members that differ from itself, even if it is the
 * corrupt one, and some releases name no member.
 */
export function judgeCorruption(voters: readonly CheckedMember[], accusedIds: readonly string[]): Corruption {
  const silent = voters.filter(({ checksum }) => checksum === undefined);
  const responding = voters.filter(({ checksum }) => checksum !== undefined);
  const groups = Map.groupBy(responding, ({ checksum }) => checksum);
  const majority = groups.values().find((group) => 2 * group.length > voters.length);
  if (majority === undefined) return silent.length > 0 ? { kind: "undecided", silent } : { kind: "noMajority" };
  const differing = responding.filter((member) => !majority.includes(member));
  if (differing.length > 0) return { kind: "minority", corrupt: differing, sound: majority };
  const accused = voters.filter(({ id }) => accusedIds.includes(id));
  const sound = majority.filter((member) => !accused.includes(member));
  if (accused.length > 0 && 2 * sound.length > voters.length) return { kind: "minority", corrupt: accused, sound };
  return silent.length > 0 ? { kind: "undecided", silent } : { kind: "alarmOnly" };
}

/** Returns the voting members with their checksums. The configured endpoints count too, because an advertised one may be unreachable. */
export async function checkMembers(admin: EtcdAdmin, { endpoints, tls }: EtcdOptions): Promise<CheckedMember[]> {
  const voters = (await admin.members()).filter(({ isLearner }) => !isLearner);
  const addresses = new Set([...endpoints, ...voters.map(({ clientUrl }) => clientUrl).filter((url) => url !== "")]);
  const reads = [...addresses].map(async (address) => {
    using member = new EtcdAdmin(address, tls);
    return await member.checksum().catch(() => undefined);
  });
  const results = await Promise.all(reads);
  const sorted = voters.toSorted((a, b) => a.name.localeCompare(b.name));
  return sorted.map((voter) => {
    const { checksum, revision = 0 } = results.find((result) => result?.memberId === voter.id) ?? {};
    return { ...voter, checksum, revision };
  });
}

/** Returns undefined without the alarm. Rejects if etcd has no quorum. */
export async function findCorruption(etcd: EtcdOptions): Promise<Corruption | undefined> {
  using admin = await EtcdAdmin.connect(etcd);
  const accusedIds = await admin.alarmedMembers("CORRUPT");
  return accusedIds.length === 0 ? undefined : judgeCorruption(await checkMembers(admin, etcd), accusedIds);
}
