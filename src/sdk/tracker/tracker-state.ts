import { FollowUps } from "./follow-ups.ts";
import { OfferFlow } from "./offer-flow.ts";
import { Outbox } from "./outbox.ts";
import { Spreading } from "./spread/spreading.ts";
import { TaskTable } from "./task-table.ts";
import type { TaskTrackerOptions } from "./types.ts";
import { UnconfirmedLaunches } from "./unconfirmed-launches.ts";
import { WaitingTasks } from "./waiting-tasks.ts";
import { TaskClaims } from "./claims/task-claims.ts";

/** The memory of a `TaskTracker`, which launches.ts and lifecycle.ts work on. */
export class TrackerState {
  readonly options: Required<TaskTrackerOptions>;
  readonly table: TaskTable = new TaskTable();
  readonly spreading: Spreading = new Spreading();
  readonly waiting: WaitingTasks = new WaitingTasks(this.spreading);
  readonly claims: TaskClaims = new TaskClaims(this.waiting);
  readonly unconfirmed: UnconfirmedLaunches = new UnconfirmedLaunches();
  readonly outbox: Outbox = new Outbox();
  readonly followUps: FollowUps;
  readonly offerFlow: OfferFlow;
  /** Ports are assigned in rotation, so that a port is not reused while clients may still know it. */
  nextPort: number = 0;

  constructor(options: Required<TaskTrackerOptions>) {
    this.options = options;
    this.followUps = new FollowUps(this.outbox, this.unconfirmed, options.retryMs);
    this.offerFlow = new OfferFlow(options.suppress);
  }
}
