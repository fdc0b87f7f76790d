/**
 * Which containers may connect to each other on an isolated network (section 25).
 *
 * A container's identity is its owner with its groups. Every packet carries a label that is derived from its sender's identity, and the
 * receiver's host compares it with the identities that the receiver admits. With the groups of a Compose file:
 *
 *     proxy  [front]         admits [front] by itself, and [back, front] as a peer
 *     app    [back, front]   admits [back, front], [back] and [front] by itself
 *     db     [back]          admits [back] by itself, and [back, front] as a peer
 *
 * An identity is never given to another owner, so an outdated policy admits only clients that were once allowed.
 */

export const MAX_GROUPS = 16;
/** For one policy. */
export const MAX_PEERS = 256;

export interface NetworkIdentity {
  /** The principal on whose behalf the task runs, or else its framework's. Empty on a cluster without authentication. */
  readonly owner: string;
  /** Sorted, without duplicates. The owner's tasks on the host's network have none; every container has at least one. */
  readonly groups: readonly string[];
}

export interface NetworkPolicy {
  readonly identity: NetworkIdentity;
  /** The identities that it admits beside those that `admittedIdentities` derives from its own. */
  readonly peers: readonly NetworkIdentity[];
  readonly admitsAll?: true | undefined;
  /** It cannot connect to addresses outside the cluster network. */
  readonly isInternal?: true | undefined;
}

/** A task with this label starts with `isInternal`. Its groups are those of its `NetworkInfo`. */
export const INTERNAL_NETWORK_LABEL = "mesarch.internal_network";

/**
 * The group of a task that names none. It is the project's path, read from the task's `DNS_SEARCH_VARIABLE`: `/team/shop` for
 * `shop.team._<hash of the owner>.services.mesarch`. Services at the top level, and tasks without that variable, are in the group `/`.
 */
export function projectGroup(searchDomain: string | undefined): string {
  const labels = searchDomain?.split(".") ?? [];
  const ownerAt = labels.findIndex((label) => label.startsWith("_"));
  return `/${labels.slice(0, Math.max(ownerAt, 0)).reverse().join("/")}`;
}

/** The group of the project that directly contains a service: `/shop` for `/shop/db`, and `/` for `/db`. */
export function projectOfService(id: string): string {
  return `/${id.split("/").slice(1, -1).join("/")}`;
}

export function identityOf(owner: string, groups: readonly string[]): NetworkIdentity {
  return { owner, groups: [...new Set(groups)].sort() };
}

/** Equal identities have equal keys, and no others. */
export function identityKey({ owner, groups }: NetworkIdentity): string {
  return JSON.stringify([owner, ...groups]);
}

/** The hosts themselves, and so the ingress and health checks, are always admitted. So are replies. */
export function admittedIdentities({ identity, peers }: NetworkPolicy): NetworkIdentity[] {
  const { owner, groups } = identity;
  return [identity, { owner, groups: [] }, ...groups.map((group) => ({ owner, groups: [group] })), ...peers];
}

/** A long poll of the services framework: a POST of `PoliciesRequest` that only agents may send. */
export const NETWORK_POLICIES_PATH = "/mesarch/v1/network-policies";

export interface PoliciesRequest {
  readonly agentId: string;
  /** Of the last response that the agent has put into effect. */
  readonly revision?: string | undefined;
}

export interface PoliciesResponse {
  readonly revision: string;
  /**
   * For the framework's tasks on that agent that have an address of their own, from their launch on. Absent if the revision is unchanged.
   * An entry replaces the policy with which a task of the same owner started. A task that is no longer listed keeps its last policy.
   */
  readonly policies?: readonly { readonly taskIds: readonly string[]; readonly policy: NetworkPolicy }[] | undefined;
}
