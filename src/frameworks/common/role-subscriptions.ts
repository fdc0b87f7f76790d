/** Subscribes the framework to the roles that its definitions use. */
import type { Clock, SchedulerSession } from "../../sdk/index.ts";

const RETRY_MS = 10_000;

/** Adds one role at a time, so that a role that the masters refuse does not hold up the others. */
export class RoleSubscriptions {
  readonly #session: Pick<SchedulerSession, "update" | "revive">;
  readonly #signal: AbortSignal;
  readonly #clock: Clock;
  readonly #cancelRetries = new Map<string, () => void>();
  readonly #onError: (role: string, error: unknown) => void;
  readonly #wanted = new Set(["*"]);
  #subscribed: ReadonlySet<string> = new Set(["*"]);
  #queue: Promise<void> = Promise.resolve();

  constructor(
    session: Pick<SchedulerSession, "update" | "revive">,
    signal: AbortSignal,
    clock: Clock,
    onError: (role: string, error: unknown) => void,
  ) {
    this.#session = session;
    this.#signal = signal;
    this.#clock = clock;
    this.#onError = onError;
    signal.addEventListener("abort", () => this.#cancelRetries.forEach((cancel) => cancel()), { once: true });
  }

  /** A role that is no longer wanted is left when the next one is added. */
  set(role: string, isWanted: boolean): void {
    if (!isWanted) return void this.#wanted.delete(role);
    this.#wanted.add(role);
    this.#enqueue(role);
  }

  #enqueue(role: string): void {
    this.#queue = this.#queue.then(() => this.#subscribe(role));
  }

  async #subscribe(role: string): Promise<void> {
    this.#cancelRetries.get(role)?.();
    this.#cancelRetries.delete(role);
    if (this.#signal.aborted || !this.#wanted.has(role)) return;
    try {
      const roles = this.#subscribed.intersection(this.#wanted).add(role);
      await this.#session.update({ roles: [...roles] });
      this.#subscribed = roles;
      await this.#session.revive([role]);
    } catch (error) {
      if (this.#signal.aborted) return;
      this.#onError(role, error);
      const cancel = this.#clock.after(RETRY_MS, () => this.#enqueue(role));
      this.#cancelRetries.set(role, cancel);
    }
  }
}
