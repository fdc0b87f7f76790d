/** A framework for tests that decide for themselves what to do with an offer. */
import {
  connectScheduler,
  type FrameworkOptions,
  isTerminal,
  type Offer,
  type OperationStatus,
  type SchedulerOptions,
  type SchedulerSession,
  type TaskStatus,
  taskStateName,
} from "../../src/sdk/index.ts";
import { abortable } from "../../src/util/async/abort.ts";
import { Collector } from "./collector.ts";
import { SCHEDULER_TIMEOUTS, WAIT_TIMEOUT_MS } from "./time/timeouts.ts";

interface Waiting {
  readonly use: (offer: Offer) => Promise<boolean> | boolean;
  readonly done: PromiseWithResolvers<Offer>;
}

export class VolumeFramework implements AsyncDisposable {
  readonly session: SchedulerSession;
  readonly updates = new Collector<TaskStatus>();
  /** They are not acknowledged. */
  readonly feedback = new Collector<OperationStatus>();
  readonly #ended: Promise<void>;
  #waiting: Waiting | undefined;

  private constructor(session: SchedulerSession) {
    this.session = session;
    this.#ended = this.#follow().catch((error: unknown) => this.#waiting?.done.reject(error));
  }

  static async start(
    masters: readonly string[],
    framework: Partial<FrameworkOptions> = {},
    more: Partial<SchedulerOptions> = {},
  ): Promise<VolumeFramework> {
    const defaults = { name: "volumes", roles: ["db"], capabilities: ["SHARED_RESOURCES"], failoverTimeoutSeconds: 3_600 } as const;
    return new VolumeFramework(await connectScheduler({ ...SCHEDULER_TIMEOUTS, masters, framework: { ...defaults, ...framework }, ...more }));
  }

  /** Passes offers to `use`, and declines them, until it returns true. Resolves with that offer. One call at a time. */
  async withOffer(use: Waiting["use"]): Promise<Offer> {
    const done = Promise.withResolvers<Offer>();
    this.#waiting = { use, done };
    await Promise.all([abortable(done.promise, AbortSignal.timeout(WAIT_TIMEOUT_MS)), this.session.revive()]);
    return done.promise;
  }

  /** Resolves with the task's first status in this state, or with its terminal status. */
  async until(taskId: string, state = "TASK_FINISHED"): Promise<TaskStatus> {
    const is = (status: TaskStatus): boolean =>
      status.taskId?.value === taskId && (taskStateName(status.state) === state || isTerminal(status.state));
    await this.updates.until(`${state} of ${taskId}`, (items) => items.some(is));
    return this.updates.items.find(is)!;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.session.close({ timeoutMs: 0 });
    await this.#ended;
  }

  async #follow(): Promise<void> {
    for await (const event of this.session.events) {
      if (event.type === "offers") for (const offer of event.offers) await this.#use(offer);
      if (event.type === "operationUpdate") this.feedback.add(event.status);
      if (event.type === "update") {
        this.session.acknowledge(event.status).catch(() => {});
        this.updates.add(event.status);
      }
    }
  }

  async #use(offer: Offer): Promise<void> {
    const waiting = this.#waiting;
    if (waiting === undefined || !(await waiting.use(offer))) {
      return void this.session.decline(offer, { refuseSeconds: waiting === undefined ? 3_600 : 0 }).catch(() => {});
    }
    this.#waiting = undefined;
    // This has no effect if the offer was used.
    this.session.decline(offer).catch(() => {});
    waiting.done.resolve(offer);
  }
}
