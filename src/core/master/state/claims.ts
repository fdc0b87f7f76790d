/** The leader's memory of claims and holds (20.2). Frameworks repeat their claims to a new leader, and firm holds are in the agents' rows. */
import type { Claim as ClaimMessage } from "../../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import type { AllocatorHold } from "../../allocator/settings.ts";
import type { Need } from "../../model/offers/claims.ts";
import type { RoleConstraints } from "../../model/offers/offer-constraints.ts";
import type { Priority } from "../../model/offers/priority.ts";
import type { SubscriptionId } from "../step/input.ts";
import type { TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { PreemptionCharges } from "./preemption-charges.ts";

/** Similar waiting tasks of one framework. Times are monotonic milliseconds. */
export interface Claim {
  readonly frameworkId: string;
  readonly role: string;
  readonly priority: Priority;
  /** The principal that the tasks will run for. */
  readonly owner: string;
  readonly need: Need;
  readonly constraints: RoleConstraints | undefined;
  readonly since: number;
  readonly message: ClaimMessage;
  /** Claims that are otherwise equal take turns by this time. */
  servedAt: number;
  searchAt: number;
  search?: Search | undefined;
  /** The latest search began behind this agent id. */
  searchedAfter?: string;
  /** The previous search found nothing, so the next one yields to other claims. */
  hasFailed?: boolean;
  /** The agents that had enough unused resources in the previous search. */
  roomOn?: ReadonlySet<string> | undefined;
}

/** A search for victims, which takes several steps in a large cluster. */
export interface Search {
  /** The last agent id that was examined. */
  after: string;
  agentsLeft: number;
  readonly candidates: Candidate[];
}

export interface Candidate {
  readonly agentId: string;
  readonly victims: number;
  /** The sum of the victims' ages, in seconds. */
  readonly age: number;
  readonly isAvoided: boolean;
  /** No task has to end. */
  readonly hasRoom: boolean;
}

export interface FrameworkClaims {
  readonly subscription: SubscriptionId;
  readonly principal: string;
  readonly expiresAt: number;
  readonly byId: ReadonlyMap<string, Claim>;
  /** The ids that have had their offer. They have no further effect. */
  readonly spent: Set<string>;
}

/** A firm hold may have victims, and is stored. A soft hold only waits for tasks to end. */
export interface Hold extends AllocatorHold {
  readonly agentId: string;
  readonly ids: readonly string[];
  readonly priority: Priority;
  /** The launch ids that it waits for. */
  readonly awaited: ReadonlySet<string>;
  expiresAt: number;
  /** A firm hold is extended up to this time while its victims are slow to end. */
  readonly extendsUntil?: number;
  offerId?: string | undefined;
  wasOffered?: boolean;
}

/** A soft hold on this agent has timed out. The tasks that ran then are taken to be permanent. */
export interface Stall {
  /** Cluster clock. */
  readonly at: number;
  readonly count: number;
}

export class Claims {
  readonly byFramework: Map<string, FrameworkClaims> = new Map();
  /** By agent id, oldest first. */
  readonly stalls: Map<string, Stall> = new Map();
  /** By agent id: the last task that has ended there since the last allocation. */
  readonly freed: Map<string, TaskRecord> = new Map();
  readonly charges: PreemptionCharges = new PreemptionCharges();
  /** The active claims, best first. Undefined if they must be sorted again. */
  ranking: readonly Claim[] | undefined;
  /** By this time, the claims made to earlier leaders have expired. */
  inheritedUntil: number = 0;
  /** Searches continue behind this agent id, so that preemptions spread over a large cluster. */
  cursor: string = "";
  /** Rotates through the claims that are too far back in the ranking to be examined each time. */
  turn: number = 0;
  /** The work that was spent on freed agents in the current time slice. */
  readonly slice: { endsAt: number; spent: number } = { endsAt: 0, spent: 0 };
  readonly #holds: Map<string, Hold> = new Map();
  readonly #holdsById: Map<string, Hold> = new Map();

  /** By agent id. An agent has at most one. */
  get holds(): ReadonlyMap<string, Hold> {
    return this.#holds;
  }

  has(frameworkId: string, id: string): boolean {
    return this.byFramework.get(frameworkId)?.byId.has(id) === true;
  }

  holdFor(frameworkId: string, id: string): Hold | undefined {
    return this.#holdsById.get(`${frameworkId} ${id}`);
  }

  claimOf({ frameworkId, ids }: Hold): Claim | undefined {
    const byId = this.byFramework.get(frameworkId)?.byId;
    return ids.map((id) => byId?.get(id)).find((claim) => claim !== undefined);
  }

  /** The ids that have neither a firm hold nor had an offer. */
  unservedIds({ frameworkId, message }: Claim): string[] {
    const spent = this.byFramework.get(frameworkId)?.spent;
    return message.ids.filter((id) => {
      const hold = this.holdFor(frameworkId, id);
      return spent?.has(id) === false && hold?.isFirm !== true && hold?.offerId === undefined;
    });
  }

  add(hold: Hold): void {
    this.#holds.set(hold.agentId, hold);
    for (const id of hold.ids) this.#holdsById.set(`${hold.frameworkId} ${id}`, hold);
  }

  delete({ agentId, frameworkId, ids }: Hold): void {
    this.#holds.delete(agentId);
    for (const id of ids) this.#holdsById.delete(`${frameworkId} ${id}`);
  }
}
