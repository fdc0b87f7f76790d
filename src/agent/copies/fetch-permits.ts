/** Gives snapshots only to an agent that has a task which needs them (21.1). */
import { followerId } from "../../core/copies/serving.ts";
import type { Follower, VolumeSet } from "../../core/copies/set-record.ts";
import type { CheckFetch, FetchRequest } from "../../core/interfaces/copy-transport.ts";
import type { CopyProblem } from "../../core/model/volumes/copy-tasks.ts";
import type { Clock } from "../../util/async/clock.ts";
import { KeyedQueue } from "../../util/async/keyed-queue.ts";
import { nameOf, type VolumeSets } from "./volume-sets.ts";

/** The rounds of a copy cause one request to the masters in this time. */
const PERMIT_MS = 600_000;

const NOT_ASSIGNED: CopyProblem = { code: "failed", message: "the masters have given the calling agent no task that needs these volumes" };
const NO_ANSWER: CopyProblem = { code: "unreachable", message: "it cannot reach a master, which must confirm a new caller" };

export class FetchPermits {
  readonly #check: CheckFetch;
  readonly #clock: Clock;
  readonly #sets: VolumeSets;
  /** A caller has one check at a time, so that it cannot overload the masters and then pass as during an outage. */
  readonly #checks = new KeyedQueue();
  /** When each permit for rounds ends, earliest first. */
  readonly #permits = new Map<string, number>();

  constructor(check: CheckFetch, clock: Clock, sets: VolumeSets) {
    this.#sets = sets;
    this.#check = check;
    this.#clock = clock;
  }

  /** Resolves with undefined if the caller may have the snapshot. */
  async denialOf(set: VolumeSet, request: FetchRequest, signal: AbortSignal): Promise<CopyProblem | undefined> {
    for (const [key, until] of this.#permits) {
      if (until > this.#clock.now()) break;
      this.#permits.delete(key);
    }
    const isRound = request.purpose === "round";
    const key = JSON.stringify([nameOf(set.key), request.generation, request.caller, followerId(request.target)]);
    if (isRound && this.#permits.has(key)) return undefined;
    const isAssigned = await this.#checks.run(request.caller!, () => (signal.aborted ? undefined : this.#check(request, signal)));
    signal.throwIfAborted();
    if (isAssigned === undefined) return isRound && hasFollowed(set, request) ? undefined : NO_ANSWER;
    if (isAssigned && isRound) this.#permits.set(key, this.#clock.now() + PERMIT_MS);
    if (isAssigned) return undefined;
    if (isRound) await this.#forget(set, request);
    return NOT_ASSIGNED;
  }

  /** The follower keeps its snapshots, because its next task may be about to start. No agent has the empty principal. */
  #forget({ key }: VolumeSet, { target, caller }: FetchRequest): Promise<void> {
    const isCaller = ({ id, principal }: Follower): boolean => id === followerId(target) && principal === caller;
    return this.#sets.exclusively(key, async (set) => {
      const followers = set?.state.followers ?? [];
      if (!followers.some(isCaller)) return;
      await this.#sets.update(key, { followers: followers.map((each) => (isCaller(each) ? { ...each, principal: "" } : each)) });
    });
  }
}

/** The rounds continue while the masters are down, also after a restart. Release 0.4.0 has stored no principals. */
function hasFollowed({ state: { followers = [] } }: VolumeSet, { target, caller }: FetchRequest): boolean {
  return followers.some(({ id, principal = caller }) => id === followerId(target) && principal === caller);
}
