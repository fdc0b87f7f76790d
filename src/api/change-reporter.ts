/** Sends the leader the entries of actions that need no leader, such as a login or an `exec`. They never fail for lack of one (31.6). */
import type { Clock } from "../util/async/clock.ts";
import { startTimeout } from "../util/async/timeout.ts";
import type { ReportChange } from "../core/interfaces/server-security.ts";
import { newEntry } from "../core/model/change-history.ts";
import type { Logger } from "../telemetry/logs/logger.ts";
import type { RecordChange } from "../wire/gen/mesarch/v1/history.ts";

export interface ChangeReporterOptions {
  /** Resolves with false if the leader refuses the report for good. Rejects if it should be sent again. */
  readonly send: (report: RecordChange) => Promise<boolean>;
  readonly newKey: () => string;
  readonly clock: Clock;
  readonly log: Pick<Logger, "warn">;
}

interface Pending {
  readonly report: RecordChange;
  readonly at: number;
  readonly onSent: () => void;
}

/** An action waits this long for its entry, unless the previous attempt has failed. */
const WAIT_MS = 1_000;
const RETRY_MS = 1_000;
const MAX_PENDING = 10_000;
const MAX_PENDING_PER_TEAM = 500;

export class ChangeReporter implements Disposable {
  readonly #options: ChangeReporterOptions;
  readonly #pending: Pending[] = [];
  #isFailing: boolean = false;
  #isDisposed: boolean = false;
  #cancelRetry: () => void = () => {};

  constructor(options: ChangeReporterOptions) {
    this.#options = options;
  }

  readonly report: ReportChange = async (actor, { task, ...change }) => {
    const { clock, newKey } = this.#options;
    const report: RecordChange = { key: newKey(), entry: newEntry({ ...actor, ...change }), ageMs: 0, launchId: task };
    const ofTeam = this.#pending.filter((each) => each.report.entry!.team === actor.team).length;
    if (this.#pending.length >= MAX_PENDING || ofTeam >= MAX_PENDING_PER_TEAM) return this.#warn(report, "too many are waiting for a leader");
    const { promise, resolve } = Promise.withResolvers<void>();
    if (this.#pending.push({ report, at: clock.now(), onSent: resolve }) === 1) void this.#sendAll();
    if (this.#isFailing) return;
    const cancel = startTimeout(WAIT_MS, resolve, clock);
    await promise;
    cancel();
  };

  async #sendAll(): Promise<void> {
    const { send, clock } = this.#options;
    for (let next; !this.#isDisposed && (next = this.#pending[0]) !== undefined;) {
      const isStored = await send({ ...next.report, ageMs: Math.floor(clock.now() - next.at) }).catch(() => undefined);
      this.#isFailing = isStored === undefined;
      next.onSent();
      if (this.#isFailing) return void (this.#cancelRetry = clock.after(RETRY_MS, () => void this.#sendAll()));
      this.#pending.shift();
      if (isStored === false) this.#warn(next.report, "the leader has refused it");
    }
  }

  #warn({ entry, launchId }: RecordChange, reason: string): void {
    const { holder, team, action, subject } = entry!;
    this.#options.log.warn(`an entry is missing from the history: ${reason}`, { holder, team, action, subject, launchId });
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true;
    this.#cancelRetry();
    for (const { report } of this.#pending) this.#warn(report, "this process is stopping");
  }
}
