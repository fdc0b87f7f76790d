/** Derives the network policies of services from their definitions. */
import {
  admittedIdentities,
  identityKey,
  identityOf,
  MAX_PEERS,
  type NetworkIdentity,
  type NetworkPolicy,
} from "../../../../core/model/network/network-policy.ts";
import type { App } from "../../definitions/app.ts";
import { ROOT } from "../../definitions/ids.ts";
import { hasOwnAddress, networkGroupsOf } from "../../definitions/isolation.ts";

export interface NetworkMember {
  readonly app: Pick<App, "id" | "networks" | "container" | "networkGroups" | "allowFrom" | "outbound">;
  readonly owner: string;
  /** The owner of its project; see `tenantOf`. An admin's service in a tenant's project is in the groups of both. Default: `owner`. */
  readonly tenant?: string | undefined;
}

/** An owner's group, or all of an owner's groups. */
interface Selector {
  readonly owner: string;
  readonly group?: string | undefined;
}

interface Selection {
  /** By `identityKey`, with the number of members that have the identity. */
  readonly identities: Map<string, { readonly identity: NetworkIdentity; count: number }>;
  /** Cached, so that a policy's cost does not grow with the selection. */
  first: readonly NetworkIdentity[] | undefined;
}

/** Enough to fill a policy and to notice an excess, even if the policy admits some of them by itself. */
const MAX_CANDIDATES = 2 * MAX_PEERS;

/** Returns the policies by service id. A service without an address of its own has none. */
export function networkPolicies(members: readonly NetworkMember[]): Map<string, NetworkPolicy> {
  const index = new PeerIndex();
  for (const member of members) index.count(member, 1);
  return new Map(members.filter(({ app }) => hasOwnAddress(app)).map((member) => [member.app.id, index.policyOf(member).policy]));
}

export function identityOfMember({ app, owner }: NetworkMember): NetworkIdentity {
  return identityOf(owner, hasOwnAddress(app) ? networkGroupsOf(app) : []);
}

export function admits(policy: NetworkPolicy, client: NetworkIdentity): boolean {
  return policy.admitsAll === true || admittedIdentities(policy).map(identityKey).includes(identityKey(client));
}

/** The keys of the selections from which the member's policy is derived. */
export function selectionKeysOf(member: NetworkMember): string[] {
  return [...sharedGroupsOf(member), ...allowedClientsOf(member)].map(selectionKey);
}

/** The identities that exist in each group. */
export class PeerIndex {
  readonly #selections = new Map<string, Selection>();

  /**
   * Adds the identities that `other` has in one selection, without those of `removed`. It takes only as many as a policy needs to notice
   * an excess, so the result of `policyOf` has the right `isComplete`, but may have other peers.
   */
  addSelection(key: string, other: PeerIndex, removed: PeerIndex): void {
    const removedCounts = removed.#selections.get(key)?.identities;
    const all = other.#selections.get(key)?.identities.entries() ?? [].values();
    const remaining = all.filter(([each, { count }]) => count > (removedCounts?.get(each)?.count ?? 0));
    for (const [, { identity }] of remaining.take(MAX_CANDIDATES)) this.#count(key, identity, 1);
  }

  /** Adds or removes a member. Returns the keys of the selections that have changed. */
  count(member: NetworkMember, sign: 1 | -1): string[] {
    const identity = identityOfMember(member);
    // A job can join each of the groups alone.
    const alone = identity.groups.map((group) => identityOf(member.owner, [group]));
    const entries = [
      ...sharedGroupsOf(member).map((selector) => [selector, identity] as const),
      ...ownersOf(member).flatMap((owner) => [identity, ...alone].map((each) => [{ owner }, each] as const)),
    ];
    return entries.flatMap(([selector, each]) => (this.#count(selectionKey(selector), each, sign) ? [selectionKey(selector)] : []));
  }

  /** Equal members give equal policies, in whatever order they were added. `isComplete` is false if peers were left out. */
  policyOf(member: NetworkMember): { readonly policy: NetworkPolicy; readonly isComplete: boolean } {
    const { app, owner, tenant = owner } = member;
    const base: NetworkPolicy = { identity: identityOfMember(member), peers: [], ...(app.outbound === false && { isInternal: true }) };
    if (app.allowFrom?.includes("*") === true) return { policy: { ...base, admitsAll: true }, isComplete: true };
    const seen = new Set(admittedIdentities(base).map(identityKey));
    const peers: NetworkIdentity[] = [];
    // Its own groups come first, and the entries of `allowFrom` take turns. So another owner can displace only its own identities.
    const tiers = [
      [[identityOf(tenant, [])]],
      ...[sharedGroupsOf(member), allowedClientsOf(member)].map((tier) => tier.map((each) => this.#select(each))),
    ];
    for (const candidate of tiers.values().flatMap(interleave)) {
      const key = identityKey(candidate);
      if (seen.has(key)) continue;
      if (peers.length === MAX_PEERS) return { policy: { ...base, peers }, isComplete: false };
      seen.add(key);
      peers.push(candidate);
    }
    return { policy: { ...base, peers }, isComplete: true };
  }

  /** Returns whether the identity has entered or left the selection. */
  #count(key: string, identity: NetworkIdentity, sign: 1 | -1): boolean {
    const selection: Selection = this.#selections.get(key) ?? { identities: new Map(), first: undefined };
    const entry = selection.identities.get(identityKey(identity)) ?? { identity, count: 0 };
    entry.count += sign;
    if (entry.count > 0) selection.identities.set(identityKey(identity), entry);
    else selection.identities.delete(identityKey(identity));
    if (selection.identities.size > 0) this.#selections.set(key, selection);
    else this.#selections.delete(key);
    const isChanged = entry.count === (sign === 1 ? 1 : 0);
    if (isChanged) selection.first = undefined;
    return isChanged;
  }

  /** It begins with the identities of tasks that are not services. */
  #select(selector: Selector): NetworkIdentity[] {
    const { owner, group } = selector;
    const ofTasks = group === undefined ? [identityOf(owner, []), identityOf(owner, [ROOT])] : [identityOf(owner, [group])];
    const selection = this.#selections.get(selectionKey(selector));
    if (selection === undefined) return ofTasks;
    const { identities } = selection;
    selection.first ??= [...identities.keys()]
      .sort()
      .slice(0, MAX_CANDIDATES)
      .map((key) => identities.get(key)!.identity);
    return [...ofTasks, ...selection.first];
  }
}

function ownersOf({ owner, tenant = owner }: NetworkMember): string[] {
  return owner === tenant ? [owner] : [owner, tenant];
}

function sharedGroupsOf(member: NetworkMember): Selector[] {
  return ownersOf(member).flatMap((owner) => networkGroupsOf(member.app).map((group) => ({ owner, group })));
}

function allowedClientsOf(member: NetworkMember): Selector[] {
  return (member.app.allowFrom ?? []).flatMap((client) => {
    if (client === "*") return [];
    return (client.owner === undefined ? ownersOf(member) : [client.owner]).map((owner) => ({ owner, group: client.group }));
  });
}

function selectionKey({ owner, group }: Selector): string {
  return JSON.stringify([owner, group]);
}

function* interleave<T>(lists: readonly (readonly T[])[]): Generator<T> {
  const length = Math.max(0, ...lists.map((list) => list.length));
  for (let position = 0; position < length; position += 1) {
    for (const list of lists) if (position < list.length) yield list[position]!;
  }
}
