/** Keeps the policies of each agent's tasks up to date. The work for a change depends only on the policies that it concerns. */
import { createHash } from "node:crypto";
import type { NetworkPolicy, PoliciesResponse } from "../../../../core/model/network/network-policy.ts";
import type { Steps } from "../../../common/steps.ts";
import { MultiMap } from "../../machine/indexes.ts";
import type { MemberTasks } from "./machine/members.ts";
import { type NetworkMember, PeerIndex, selectionKeysOf } from "./policies.ts";

/** A member that has tasks. */
interface Entry {
  readonly member: NetworkMember;
  /** By agent. */
  readonly taskIds: ReadonlyMap<string, readonly string[]>;
  result: Result | undefined;
}

interface Result {
  readonly policy: NetworkPolicy;
  readonly digest: string;
  readonly bytes: number;
}

/** The peers of an agent's policies may have about this size together. */
const MAX_PEER_BYTES = 1024 * 1024;
/** A peer counts as at least this size. Each one is in up to three of the agent's rules, which every start on its host writes again. */
const MIN_BYTES_PER_PEER = 128;

export class AgentPolicies {
  /** Output: the agents whose policies may have changed. */
  readonly changedAgents = new Set<string>();
  readonly #index = new PeerIndex();
  readonly #sources = new Map<string, { readonly members: readonly NetworkMember[]; readonly entries: readonly Entry[] }>();
  readonly #byAgent = new MultiMap<string, Entry>();
  readonly #bySelection = new MultiMap<string, Entry>();
  readonly #changedSelections = new Set<string>();
  readonly #outdated = new Set<Entry>();

  /** Replaces the members that came from this source, such as a service. Call `refresh` afterwards. */
  set(source: string, given: readonly MemberTasks[]): void {
    const old = this.#sources.get(source);
    const members = given.map(({ member }) => member);
    const entries = given.filter(({ tasks }) => tasks.length > 0).map(entryOf);
    // Adding first keeps an unchanged identity in its selections, so that no other policy is computed again.
    const changed = [
      ...members.flatMap((each) => this.#index.count(each, 1)),
      ...(old?.members ?? []).flatMap((each) => this.#index.count(each, -1)),
    ];
    for (const key of changed) this.#changedSelections.add(key);
    for (const entry of old?.entries ?? []) this.#link(entry, "delete");
    for (const entry of entries) this.#link(entry, "add");
    if (members.length > 0) this.#sources.set(source, { members, entries });
    else this.#sources.delete(source);
  }

  *refresh(): Steps<void> {
    for (const key of this.#changedSelections) {
      for (const entry of this.#bySelection.get(key)) this.#outdated.add(entry);
      yield;
    }
    this.#changedSelections.clear();
    for (const entry of this.#outdated) {
      const result = resultOf(this.#index.policyOf(entry.member).policy);
      if (result.digest !== entry.result?.digest) for (const agentId of entry.taskIds.keys()) this.changedAgents.add(agentId);
      entry.result = result;
      yield;
    }
    this.#outdated.clear();
  }

  /** Returns those of `wanted` whose policies would lack peers if these sources had these members. It changes nothing. */
  *findIncomplete(changed: ReadonlyMap<string, NetworkMember | undefined>, wanted: readonly NetworkMember[]): Steps<NetworkMember[]> {
    const [trial, removed] = [new PeerIndex(), new PeerIndex()];
    for (const [source, member] of changed) {
      for (const old of this.#sources.get(source)?.members ?? []) removed.count(old, 1);
      if (member !== undefined) trial.count(member, 1);
      yield;
    }
    for (const key of new Set(wanted.flatMap(selectionKeysOf))) {
      trial.addSelection(key, this.#index, removed);
      yield;
    }
    const incomplete: NetworkMember[] = [];
    for (const member of wanted) {
      if (!trial.policyOf(member).isComplete) incomplete.push(member);
      yield;
    }
    return incomplete;
  }

  /** A revision is a hash of the content, so a takeover resends nothing. */
  responseFor(agentId: string): Required<PoliciesResponse> {
    const byDigest = Map.groupBy(this.#byAgent.get(agentId), ({ result }) => result!.digest);
    const policies = [...byDigest.keys()].sort().map((digest) => {
      const entries = byDigest.get(digest)!;
      return { ...entries[0]!.result!, taskIds: entries.flatMap(({ taskIds }) => taskIds.get(agentId)!).sort() };
    });
    const limit = bytesPerOwner(policies);
    const used = new Map<string, number>();
    const withinLimit = ({ policy, bytes }: Result): NetworkPolicy => {
      const total = (used.get(policy.identity.owner) ?? 0) + bytes;
      if (total > limit) return { ...policy, peers: [] };
      used.set(policy.identity.owner, total);
      return policy;
    };
    return {
      revision: digestOf(JSON.stringify(policies.map(({ digest, taskIds }) => [digest, taskIds]))),
      policies: policies.map((each) => ({ taskIds: each.taskIds, policy: withinLimit(each) })),
    };
  }

  #link(entry: Entry, action: "add" | "delete"): void {
    this.#outdated[action](entry);
    for (const key of selectionKeysOf(entry.member)) this.#bySelection[action](key, entry);
    for (const agentId of entry.taskIds.keys()) {
      this.#byAgent[action](agentId, entry);
      this.changedAgents.add(agentId);
    }
  }
}

function entryOf({ member, tasks }: MemberTasks): Entry {
  const byAgent = Map.groupBy(tasks, ({ agentId }) => agentId);
  const taskIds = new Map(Array.from(byAgent, ([agentId, own]) => [agentId, own.map(({ taskId }) => taskId)]));
  return { member, taskIds, result: undefined };
}

function resultOf(policy: NetworkPolicy): Result {
  const bytes = Math.max(Buffer.byteLength(JSON.stringify(policy.peers)), policy.peers.length * MIN_BYTES_PER_PEER);
  return { policy, digest: digestOf(JSON.stringify(policy)), bytes };
}

/** Owners who need less than an equal share leave the rest to the others, so only the largest lose peers. */
function bytesPerOwner(results: readonly Result[]): number {
  const byOwner = Map.groupBy(results, ({ policy }) => policy.identity.owner);
  const needs = Array.from(byOwner.values(), (own) => own.reduce((sum, { bytes }) => sum + bytes, 0)).sort((a, b) => a - b);
  let left = MAX_PEER_BYTES;
  for (const [position, need] of needs.entries()) {
    const share = left / (needs.length - position);
    if (need > share) return share;
    left -= need;
  }
  return Infinity;
}

function digestOf(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, 32);
}
