/** Turns policies and the users of tasks into the senders that the rules name (25.1). */
import { admittedIdentities, identityKey, type NetworkIdentity, type NetworkPolicy } from "../../../core/model/network/network-policy.ts";
import { ANONYMOUS, type Sender } from "./labels.ts";
import type { Access } from "./rules.ts";

export function accessOf(policy: NetworkPolicy): Access {
  const admitted = policy.admitsAll ? "all" : [...new Set(admittedIdentities(policy).map(identityKey))];
  return { sender: identityKey(policy.identity), admitted, isInternal: policy.isInternal === true };
}

export interface UserClaim {
  readonly uid: number;
  /** Undefined for the user of a run that has ended, whose last processes may still exist. */
  readonly identity: NetworkIdentity | undefined;
}

/** `hostUsers` are those of the daemons. They and root count as the host, whichever tasks they run. */
export function userIdentities(claims: readonly UserClaim[], hostUsers: readonly number[]): Map<number, Sender> {
  const ofTasks = claims.filter(({ uid }) => uid !== 0 && !hostUsers.includes(uid)).toSorted((a, b) => a.uid - b.uid);
  const users = new Map<number, Sender>();
  for (const [uid, ofUser] of Map.groupBy(ofTasks, (claim) => claim.uid)) {
    const [sender = ANONYMOUS, ...others] = new Set(ofUser.flatMap(({ identity }) => (identity === undefined ? [] : [identityKey(identity)])));
    users.set(uid, others.length === 0 ? sender : ANONYMOUS);
  }
  return users;
}
