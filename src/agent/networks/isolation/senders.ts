/** Turns policies and the users of tasks into the senders that the rules name (25.1). */
import { admittedIdentities, identityKey, type NetworkPolicy } from "../../../core/model/network-policy.ts";
import { ANONYMOUS, type Sender } from "./labels.ts";
import type { Access } from "./rules.ts";

export function accessOf(policy: NetworkPolicy): Access {
  const admitted = policy.admitsAll ? "all" : [...new Set(admittedIdentities(policy).map(identityKey))];
  return { sender: identityKey(policy.identity), admitted, isInternal: policy.isInternal === true };
}

/** `hostUsers` are those of the daemons. They and root count as the host, whichever tasks they run. */
export function userIdentities(
  tasks: readonly { readonly uid: number; readonly owner: string }[],
  hostUsers: readonly number[],
): Map<number, Sender> {
  const users = new Map<number, Sender>();
  for (const { uid, owner } of tasks.toSorted((a, b) => a.uid - b.uid)) {
    const sender = identityKey({ owner, groups: [] });
    if (uid !== 0 && !hostUsers.includes(uid)) users.set(uid, (users.get(uid) ?? sender) === sender ? sender : ANONYMOUS);
  }
  return users;
}
