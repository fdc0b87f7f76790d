/** Runs during one term: checks the cluster, stores the resulting notifications, and delivers them. */
import { randomUUID } from "node:crypto";
import type { Clock } from "../../../../../sdk/index.ts";
import { delay, repeat } from "../../../../../util/async/abort.ts";
import { backoffMs } from "../../../../../util/base/backoff.ts";
import type { Log } from "../../../../common/framework.ts";
import { pacer } from "../../../../common/machine-runner.ts";
import { ChannelWideError } from "../channels/delivery-errors.ts";
import type { Channels, Notification } from "../channels/notification.ts";
import { needsSubstitute, substitutesOf } from "../channels/substitutes.ts";
import { type AlertState, AlertStore, NO_ALERTS, type TermStore } from "./alert-store.ts";
import { announce } from "./announce.ts";
import type { Incidents } from "./incident.ts";
import { delivered, nextFor, post, type Stamp } from "./outbox.ts";
import { Findings } from "./problem.ts";
import { Shares } from "./shares.ts";
import { Tracker } from "./tracker.ts";

export interface Check {
  readonly findings: Findings;
  readonly cluster: string;
  readonly isEtcdFull: boolean;
  /** The time that it has spent on the services. */
  readonly busyMs: number;
}

export interface AlertsTerm {
  readonly store: TermStore;
  readonly signal: AbortSignal;
}

export interface AlertsDeps {
  readonly channels: Channels;
  /** Resolves with undefined while no leader answers. */
  readonly check: (incidents: Incidents) => Promise<Check | undefined>;
  readonly clock: Clock;
  readonly log: Pick<Log, "warn">;
  /** Returns the id of a new notification. For simulations. */
  readonly newId?: (() => string) | undefined;
}

/** The pause between two checks is 20 times as long as the last one took, within these bounds. */
const PAUSE_MS = { min: 3_000, max: 30_000, factor: 20 };
const RETRY_MS = { min: 2_000, max: 300_000 };

export class Alerts {
  readonly #deps: AlertsDeps;
  readonly #signal: AbortSignal;
  readonly #store: AlertStore;
  /** It omits the errors that follow from the end of the term. */
  readonly #log: AlertsDeps["log"];
  #tracker = new Tracker();
  #state: AlertState = NO_ALERTS;
  /** The ids of the notifications that may be delivered. */
  #released: ReadonlySet<string> = new Set();
  #saving: Promise<void> = Promise.resolve();
  #isEtcdFull: boolean = false;
  #isUnsaved: boolean = false;
  /** The channels that have a running delivery loop. */
  readonly #busy = new Set<string>();

  constructor({ store, signal }: AlertsTerm, deps: AlertsDeps) {
    this.#deps = deps;
    this.#signal = signal;
    this.#store = new AlertStore(store);
    this.#log = { warn: (message, fields): void => (signal.aborted ? undefined : deps.log.warn(message, fields)) };
  }

  get incidents(): Incidents {
    return this.#state.incidents;
  }

  /** Resolves when the term has ended. It never rejects, because services must keep running without notifications. */
  async run(): Promise<void> {
    const { clock } = this.#deps;
    this.#state = await this.#store.load().catch((error: unknown) => {
      this.#log.warn("the stored notifications cannot be read; open problems are reported again", { error });
      return NO_ALERTS;
    });
    this.#release(this.#state);
    await repeat(this.#signal, clock, async () => {
      const busyMs = await this.#step().catch((error: unknown) => {
        this.#log.warn("the check for notifications has failed", { error });
        return Infinity;
      });
      return Math.min(Math.max(PAUSE_MS.factor * busyMs, PAUSE_MS.min), PAUSE_MS.max);
    });
  }

  /** Returns the `busyMs` of its check. */
  async #step(): Promise<number> {
    const { channels, check, clock, newId = randomUUID } = this.#deps;
    if (channels.names().length === 0) {
      if (this.#state === NO_ALERTS) return 0;
      [this.#state, this.#tracker] = [NO_ALERTS, new Tracker()];
      await this.#save();
      return 0;
    }
    const result = await check(this.#state.incidents);
    const findings = result?.findings ?? new Findings();
    const shares = new Shares(this.#state.incidents);
    const pace = pacer(clock);
    for (const problem of findings.problems.values()) {
      shares.add(problem);
      await pace();
    }
    const tracked = this.#tracker.update(this.#state.incidents, shares.result(), findings, clock.now());
    if (result === undefined) return 0;
    const { incidents, budgets, drafts } = announce(tracked, this.#state.budgets, Math.floor(clock.wall()));
    const stamp: Stamp = (draft) => ({ id: newId(), time: new Date(clock.wall()).toISOString(), cluster: result.cluster, ...draft });
    this.#state = { incidents, budgets, outbox: post(this.#state.outbox, channels.names(), drafts, incidents, stamp) };
    this.#isEtcdFull = result.isEtcdFull;
    await this.#save();
    return result.busyMs;
  }

  /** A notification is stored before it is delivered (27.4). If there is no room, it is delivered anyway: a repetition is better than silence. */
  #save(): Promise<void> {
    this.#saving = this.#saving.then(async () => {
      const state = this.#state;
      let error: unknown;
      const isSaved = await this.#store.save(state, !this.#isEtcdFull).catch((cause: unknown) => void (error = cause));
      if (isSaved !== true && !this.#isUnsaved)
        this.#log.warn("notifications cannot be stored, so a failover may repeat or lose some; see mesarch store list", { error });
      this.#isUnsaved = isSaved !== true;
      this.#release(state);
    });
    return this.#saving;
  }

  #release({ outbox }: AlertState): void {
    this.#released = new Set(outbox.entries.map(({ notification }) => notification.id));
    for (const channel of outbox.channels) if (!this.#busy.has(channel)) void this.#deliverTo(channel);
  }

  async #deliverTo(channel: string): Promise<void> {
    const { channels, clock } = this.#deps;
    this.#busy.add(channel);
    /** The id of the latest notification whose substitute the channel has accepted. */
    let substitutedId: string | undefined;
    for (let failures = 0; !this.#signal.aborted;) {
      const notification = nextFor(this.#state.outbox, channel);
      if (notification === undefined || !this.#released.has(notification.id)) break;
      try {
        try {
          await channels.deliver(channel, notification);
        } catch (error) {
          this.#signal.throwIfAborted();
          if (!needsSubstitute(error, failures + 1)) throw error;
          if (substitutedId !== notification.id) {
            await this.#deliverSubstitute(channel, notification);
            substitutedId = notification.id;
            // The channel may have recovered just now, so the notification gets another attempt.
            continue;
          }
          channels.noteRefusal(channel, notification, error);
        }
        failures = 0;
        this.#state = { ...this.#state, outbox: delivered(this.#state.outbox, channel, notification.id) };
        // A takeover then repeats at most this notification, so the order is kept.
        await this.#save();
      } catch (error) {
        // The channel logs its failure, and `mesarch status` warns of it. It also enforces a pause that is longer than the longest here.
        const requestedMs = error instanceof ChannelWideError ? Math.min(error.retryAfterMs, RETRY_MS.max) : 0;
        await delay(Math.max(backoffMs(failures++, RETRY_MS.min, RETRY_MS.max), requestedMs), this.#signal, clock).catch(() => {});
      }
    }
    this.#busy.delete(channel);
  }

  /** Rejects if the channel accepts no substitute either. The channel is then at fault, and the notification waits for it (27.5). */
  async #deliverSubstitute(channel: string, notification: Notification): Promise<void> {
    const { channels } = this.#deps;
    const [title, notice] = substitutesOf(notification);
    await channels.deliver(channel, title).catch(async (error: unknown) => {
      if (error instanceof ChannelWideError) throw error;
      await channels.deliver(channel, notice);
    });
  }
}
