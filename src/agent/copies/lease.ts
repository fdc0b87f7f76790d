/** The lease of one writer: collects the renewals from its copy and from its framework, and passes them to the watchdog (21.6). */
import { allowsStart, type LeaseTerm, needsAcknowledgement, renewalIntervalMs, renewedUntil } from "../../core/copies/lease.ts";
import type { RenewAnswer } from "../../core/interfaces/copy-transport.ts";
import type { LeaseWatchdog } from "../../core/interfaces/lease-watchdog.ts";
import type { Clock } from "../../util/async/clock.ts";
import { Wakeup } from "../../util/async/wakeup.ts";
import type { Random } from "../../util/base/random.ts";

/** The answer to a copy that may not renew at present. */
export const NO_RENEWAL: RenewAnswer = { token: "", againMs: 1_000 };

export interface LeaseOptions {
  readonly runId: string;
  readonly lengthMs: number;
  readonly watchdog: LeaseWatchdog;
  readonly clock: Clock;
  readonly random: Random;
  /** False once the task is being killed. */
  readonly mayRenew: () => boolean;
  /** Sends a status update, unless one awaits its acknowledgement. */
  readonly sendStatus: () => void;
  /** Kills the task, in case its watchdog has died. */
  readonly kill: () => void;
  readonly onProblem: (error: unknown) => void;
}

export class Lease {
  readonly #options: LeaseOptions;
  readonly #wakeup: Wakeup;
  /** When the task's unacknowledged updates were made, by sequence number. */
  readonly #updates = new Map<number, number>();
  #token: { readonly text: string; readonly issuedAt: number } | undefined;
  #highestSerial = 0;
  /** The term that the renewals allow. The watchdog may not have it yet. */
  #term: LeaseTerm;

  constructor(options: LeaseOptions) {
    this.#options = options;
    this.#wakeup = new Wakeup(options.clock);
    this.#term = { lengthMs: options.lengthMs, until: -Infinity };
  }

  /** Waits for the first round trip, and arms the watchdog. */
  async acquire(signal: AbortSignal): Promise<void> {
    const { watchdog, runId, sendStatus } = this.#options;
    while (!allowsStart(this.#term, watchdog.now())) {
      sendStatus();
      await this.#wakeup.wait(renewalIntervalMs(this.#term), signal);
      signal.throwIfAborted();
    }
    await watchdog.begin(runId, this.#term.until);
  }

  /** Keeps the lease that the watchdog has, until it expires or the signal fires. Only this loop writes to the watchdog. Never rejects. */
  async keep(signal: AbortSignal): Promise<void> {
    const { watchdog, runId, mayRenew, sendStatus, kill, onProblem } = this.#options;
    let enforced: number | undefined;
    while (!signal.aborted) {
      try {
        enforced ??= (await watchdog.endOf(runId)) ?? -Infinity;
        const { until } = this.#term;
        if (until > enforced && mayRenew() && (await watchdog.renew(runId, until))) enforced = until;
      } catch (error) {
        onProblem(error);
      }
      if (signal.aborted) return;
      if (watchdog.now() >= (enforced ?? Infinity)) return kill();
      const term = { ...this.#term, until: Math.max(this.#term.until, enforced ?? -Infinity) };
      if (mayRenew() && needsAcknowledgement(term, watchdog.now())) sendStatus();
      await this.#wakeup.wait(Math.min(renewalIntervalMs(term), (enforced ?? Infinity) - watchdog.now()), signal);
    }
  }

  /** `waiting` are the sequence numbers of all updates that are not acknowledged, the new one last. */
  updateMade(waiting: readonly number[]): void {
    for (const seq of this.#updates.keys()) if (seq >= waiting[0]! && !waiting.includes(seq)) this.#updates.delete(seq);
    this.#updates.set(waiting.at(-1)!, this.#options.watchdog.now());
  }

  acknowledged(seq: number): void {
    this.#answered(this.#updates.get(seq) ?? -Infinity);
    for (const earlier of this.#updates.keys()) if (earlier <= seq) this.#updates.delete(earlier);
  }

  /** Redeems the copy's token, and issues the next. `storedSerial` is the highest one that has fetched a snapshot. */
  renew(serial: number, storedSerial: number, token: string): RenewAnswer {
    const { watchdog, random, mayRenew } = this.#options;
    this.#highestSerial = Math.max(this.#highestSerial, storedSerial, serial);
    if (serial < this.#highestSerial || !mayRenew()) return NO_RENEWAL;
    const redeemed = this.#token?.text === token ? this.#token : undefined;
    if (redeemed !== undefined) this.#answered(redeemed.issuedAt);
    this.#token = { text: random.hex(16), issuedAt: watchdog.now() };
    return { token: this.#token.text, againMs: redeemed === undefined ? 0 : Math.floor(renewalIntervalMs(this.#term)) };
  }

  #answered(sentAt: number): void {
    if (this.#options.mayRenew()) this.#term = { ...this.#term, until: renewedUntil(this.#term, sentAt) };
    this.#wakeup.notify();
  }
}
