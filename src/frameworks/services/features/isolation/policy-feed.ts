/** Holds the long polls of agents for the network policies of their tasks (25). It does no work before the first request of a term. */
import type { PoliciesRequest, PoliciesResponse } from "../../../../core/model/network/network-policy.ts";
import { Wakeup } from "../../../../util/async/wakeup.ts";
import { memoized } from "../../../../util/base/memoized.ts";
import { type Steps, TURN_MS } from "../../../common/steps.ts";
import type { MachineAccess } from "../../machine-access.ts";
import { MultiMap } from "../../machine/indexes.ts";
import { joinedMembersOf } from "./machine/joined-groups.ts";
import { membersOf } from "./machine/members.ts";
import { NetworkState } from "./machine/network-state.ts";
import { AgentPolicies } from "./agent-policies.ts";

interface Poll {
  readonly revision: string | undefined;
  readonly wakeup: Wakeup;
  response?: PoliciesResponse;
}

const POLL_MS = 20_000;
/** The changes of this time share one update, which matters during the rollout of a large service. */
const UPDATE_DELAY_MS = 20;
/** Bounds the responses that one step of the event loop writes. */
const STEPS_PER_TURN = 32;

export class PolicyFeed {
  readonly #machine: MachineAccess;
  readonly #policies = new AgentPolicies();
  /** By agent. */
  readonly #polls = new MultiMap<string, Poll>();
  /** The callers of `current` that wait for the next update. */
  readonly #waiting: (() => void)[] = [];
  #isUpdating = false;

  constructor(machine: MachineAccess) {
    this.#machine = machine;
    machine.watchers.add(() => this.#schedule());
  }

  /** Waits until the agent's policies differ from those of the revision. */
  async poll({ agentId, revision }: PoliciesRequest, signal: AbortSignal): Promise<PoliciesResponse> {
    const poll: Poll = { revision, wakeup: new Wakeup(this.#machine.clock) };
    this.#polls.add(agentId, poll);
    this.#policies.changedAgents.add(agentId);
    this.#start();
    await poll.wakeup.wait(POLL_MS, signal);
    this.#polls.delete(agentId, poll);
    return poll.response ?? { revision: revision ?? "" };
  }

  /** Resolves when the policies include the members of every change so far. */
  async current(): Promise<Pick<AgentPolicies, "findIncomplete">> {
    const updated = new Promise<void>((resolve) => this.#waiting.push(resolve));
    this.#start();
    await updated;
    return this.#policies;
  }

  #schedule(): void {
    const { clock, read } = this.#machine;
    const { changed, changedOwners } = read((state) => state.of(NetworkState));
    const hasChanges = changed !== undefined && changed.size + changedOwners.size > 0;
    if (this.#isUpdating || (!hasChanges && this.#policies.changedAgents.size + this.#waiting.length === 0)) return;
    this.#isUpdating = true;
    clock.after(UPDATE_DELAY_MS, () => this.#continue(this.#update()));
  }

  #start(): void {
    this.#machine.read((state) => (state.of(NetworkState).changed ??= new Set(state.services.keys())));
    this.#schedule();
  }

  #continue(steps: Steps<void>): void {
    const { clock } = this.#machine;
    const endsAt = clock.now() + TURN_MS;
    for (let count = 0; count < STEPS_PER_TURN && clock.now() < endsAt; count += 1) {
      if (steps.next().done !== true) continue;
      this.#isUpdating = false;
      return this.#schedule();
    }
    clock.after(0, () => this.#continue(steps));
  }

  /** Changes that arrive meanwhile wait for the next update, so that no stream of them can hold back the responses. */
  *#update(): Steps<void> {
    const { read } = this.#machine;
    const policies = this.#policies;
    const waiting = this.#waiting.splice(0);
    for (const id of read((state) => takeAll(state.of(NetworkState).changed!))) {
      const members = read((state) => (state.services.has(id) ? membersOf(state, state.services.get(id)!) : []));
      policies.set(id, members);
      yield;
    }
    for (const owner of read((state) => takeAll(state.of(NetworkState).changedOwners))) {
      const members = read((state) => joinedMembersOf(state, owner));
      policies.set(`@${owner}`, members);
      yield;
    }
    for (const resolve of waiting) resolve();
    yield* policies.refresh();
    for (const agentId of takeAll(policies.changedAgents)) {
      const polls = this.#polls.get(agentId);
      if (polls.size === 0) continue;
      const response = policies.responseFor(agentId);
      for (const poll of polls.values().filter(({ revision }) => revision !== response.revision)) {
        poll.response = response;
        poll.wakeup.notify();
      }
      yield;
    }
  }
}

export const policyFeedOf: (machine: MachineAccess) => PolicyFeed = memoized((machine) => new PolicyFeed(machine));

function takeAll<T>(set: Set<T>): T[] {
  const values = [...set];
  set.clear();
  return values;
}
