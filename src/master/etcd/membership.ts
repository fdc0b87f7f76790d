/** Which members are the store, and what is to be said of the others. What one member says holds for that member alone. */
import { MesarchError } from "../../util/base/errors.ts";
import type { MemberStatus } from "./status.ts";
import { isTooOld, NEEDED_VERSIONS } from "./versions.ts";

export interface Member {
  readonly address: string;
  /** As last told; undefined until it first answers. */
  readonly status: MemberStatus | undefined;
}

/**
 * The etcd cluster that is the store: the one of more than half of the endpoints; where there is none, the one it was. When
 * patience is over, and for the first choice only, most of those that answered are enough.
 */
export function storeCluster(members: readonly Member[], before: string | undefined, isPatient: boolean): string | undefined {
  const votes = new Map<string, number>();
  for (const { status } of members) if (status !== undefined) votes.set(status.clusterId, (votes.get(status.clusterId) ?? 0) + 1);
  const [most] = [...votes].toSorted(([, a], [, b]) => b - a);
  if (most !== undefined && isAgreed(members, most[0])) return most[0];
  return before ?? (isPatient ? undefined : most?.[0]);
}

/** Whether more than half of the endpoints belong to it. Until then it may be a stray one: nothing is founded there. */
export function isAgreed(members: readonly Member[], cluster: string): boolean {
  return members.filter(({ status }) => status?.clusterId === cluster).length * 2 > members.length;
}

/** Why no master should start on this store: more than half of the endpoints are of old versions. Fewer are warned of. */
export function refusalOf(members: readonly Member[], cluster: string): MesarchError | undefined {
  const old = members.flatMap(({ address, status }) => (status?.clusterId === cluster && isTooOld(status.version) ? [`${address} has version ${status.version}`] : []));
  if (old.length * 2 <= members.length) return undefined;
  return new MesarchError("refused", `etcd is too old, because no master could lead once it is full: ${old.join(", ")}`, {
    remedy: `Upgrade its members to ${NEEDED_VERSIONS}, then restart this master.`,
  });
}

/** A learner or a member of another cluster is not used, although it is not down. `doubtsOf` has a warning for each. */
export function isSetAside(status: MemberStatus | undefined, cluster: string | undefined): boolean {
  return status !== undefined && cluster !== undefined && (status.isLearner || status.clusterId !== cluster);
}

/** For operators: members that are set aside, or will do harm. */
export function doubtsOf(members: readonly Member[], cluster: string): string[] {
  if (!isAgreed(members, cluster)) {
    const used = members.filter(({ status }) => status?.clusterId === cluster).map(({ address }) => address);
    return [`this may be the wrong etcd cluster: of ${members.length} endpoints, only ${used.join(", ")} is known to belong to it`];
  }
  return members.flatMap(({ address, status }) => {
    if (status === undefined) return [];
    if (status.clusterId !== cluster) {
      return [`etcd member ${address} is not used: it belongs to etcd cluster ${hex(status.clusterId)}, not to ${hex(cluster)}; delete its data and add it to the right cluster`];
    }
    if (status.isLearner) return [`etcd member ${address} is not used: it is a learner; run \`etcdctl member promote\``];
    return isTooOld(status.version) ? [`etcd member ${address} has version ${status.version}, with which no master can lead once etcd is full: upgrade it to ${NEEDED_VERSIONS}`] : [];
  });
}

/** As etcd's own tools write it. */
function hex(id: string): string {
  return BigInt(id).toString(16);
}
