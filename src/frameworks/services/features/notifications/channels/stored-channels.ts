/**
 * The channels during one term, with the result of each one's last delivery. Each is one encrypted record in the framework's store.
 * The services machine does not load these records, so an earlier release leaves them alone.
 */
import { randomUUID } from "node:crypto";
import { messagesForOutput } from "../../../../../core/model/redaction/output.ts";
import { type Clock, MesarchError, type Term } from "../../../../../sdk/index.ts";
import { sameContent } from "../../../../../util/base/same-content.ts";
import { withDeadline } from "../../../../../util/async/abort.ts";
import { KeyedQueue } from "../../../../../util/async/keyed-queue.ts";
import { scaled } from "../../../../../util/async/timeout.ts";
import { toMesarchError } from "../../../../../util/base/errors.ts";
import { printable } from "../../../../../util/base/printable.ts";
import type { Log } from "../../../../common/framework.ts";
import {
  type Channel,
  type ChannelChange,
  type ChannelView,
  type Delivery,
  DELIVERY_TIMEOUT_MS,
  describeAddress,
  type Refusal,
  TEST_TIMEOUT_MS,
} from "./channel.ts";
import { ChannelWideError, timeoutFailure } from "./delivery-errors.ts";
import { chatText } from "./message-text.ts";
import type { Channels, Notification } from "./notification.ts";
import { sendHttp } from "./send-http.ts";
import { sendMail } from "./send-mail.ts";

export interface ChannelsOptions {
  readonly log: Pick<Log, "warn">;
  readonly clock: Clock;
  /** Asks the masters, for the test message. */
  readonly clusterId: () => Promise<string>;
  /** Asks the masters whether etcd is nearly full. A write that adds bytes would then wait, and block the writes that free space. */
  readonly isEtcdFull: () => Promise<boolean>;
}

interface ChannelRecord {
  readonly channel: Channel;
  lastDelivery?: Delivery;
  lastRefusal?: Refusal;
}

const PREFIX = "channel/";
const MAX_CHANNELS = 16;
const FAILURES_BEFORE_WARNING = 3;
const REFUSAL_WARNING_MS = 24 * 3_600_000;
/** All writes share one queue, so that the limit of channels holds for concurrent requests. */
const WRITES = "writes";

export class StoredChannels implements Channels {
  readonly #term: Pick<Term, "store" | "signal">;
  readonly #options: ChannelsOptions;
  readonly #records = new Map<string, ChannelRecord>();
  readonly #queue = new KeyedQueue();
  /** The records whose last delivery waits in the queue. */
  readonly #unsaved = new Set<ChannelRecord>();
  /** The records whose last delivery could not be stored. */
  readonly #outdated = new WeakSet<ChannelRecord>();
  /** The sizes of the stored values, by name. */
  readonly #storedBytes = new Map<string, number>();

  static async load(term: Pick<Term, "store" | "signal">, options: ChannelsOptions): Promise<StoredChannels> {
    const channels = new StoredChannels(term, options);
    for await (const { key, value } of term.store.entries(PREFIX)) {
      const name = key.slice(PREFIX.length);
      channels.#records.set(name, JSON.parse(new TextDecoder().decode(value)) as ChannelRecord);
      channels.#storedBytes.set(name, value.length);
    }
    return channels;
  }

  private constructor(term: Pick<Term, "store" | "signal">, options: ChannelsOptions) {
    this.#term = term;
    this.#options = options;
  }

  list(): ChannelView[] {
    return [...this.#records.keys()].sort().map((name) => viewOf(name, this.#find(name), this.#options.clock.wall()));
  }

  names(): string[] {
    return this.list().flatMap(({ name, kind }) => (kind === "heartbeat" ? [] : [name]));
  }

  warnings(): string[] {
    const warnings: string[] = [];
    for (const { name, lastDelivery: last, lastRefusal: refusal } of this.list()) {
      if (last !== undefined && last.failures >= FAILURES_BEFORE_WARNING)
        warnings.push(`notification channel ${name} keeps failing: ${last.error}; check it with mesarch notify test ${name}`);
      // A test would pass, because its text is another one. So no success ends this warning.
      if (refusal !== undefined) {
        warnings.push(
          `notification channel ${name} did not accept "${refusal.title}" at ${refusal.time}: ${refusal.error}; ` +
            "exempt these messages from the server's filter. This warning ends after a day",
        );
      }
    }
    return warnings;
  }

  /** Resolves when the channel is stored. */
  put(name: string, channel: Channel): Promise<ChannelChange> {
    return this.#queue.run(WRITES, async () => {
      const old = this.#records.get(name);
      if (sameContent(old?.channel, channel)) return "unchanged";
      if (old === undefined && this.#records.size >= MAX_CHANNELS)
        throw new MesarchError("exhausted", `a cluster may have at most ${MAX_CHANNELS} channels`, {
          remedy: "Remove one with mesarch notify remove.",
        });
      await this.#write(name, { channel });
      this.#records.set(name, { channel });
      return old === undefined ? "added" : "replaced";
    });
  }

  remove(name: string): Promise<void> {
    return this.#queue.run(WRITES, async () => {
      this.#find(name);
      await this.#write(name, undefined);
      this.#records.delete(name);
    });
  }

  async deliver(name: string, notification: Notification): Promise<void> {
    const record = this.#find(name);
    const error = this.#pauseOf(record) ?? (await this.#attempt(name, record, messagesForOutput(notification)));
    if (error !== undefined) throw error;
  }

  noteRefusal(name: string, { title }: Notification, cause: unknown): void {
    const record = this.#records.get(name);
    if (record === undefined) return;
    const [time, error] = [new Date(this.#options.clock.wall()).toISOString(), toMesarchError(cause).message];
    record.lastRefusal = { time, title: printable(title), error };
    this.#options.log.warn("a channel did not accept a notification", { channel: name, title, reason: error });
    this.#saveLater(name, record);
  }

  /** Calls each heartbeat URL once. It never rejects. */
  async sendHeartbeats(): Promise<void> {
    const heartbeats = [...this.#records].filter(([, record]) => record.channel.kind === "heartbeat" && this.#pauseOf(record) === undefined);
    await Promise.allSettled(heartbeats.map(([name, record]) => this.#attempt(name, record)));
  }

  /** Sends a test message, or calls a heartbeat URL. The result has the outcome. */
  async test(name: string): Promise<ChannelView> {
    const record = this.#find(name);
    const notification: Notification = {
      id: randomUUID(),
      cluster: await this.#options.clusterId(),
      time: new Date(this.#options.clock.wall()).toISOString(),
      event: "test",
      title: `Test of the notification channel ${name}`,
      items: [],
    };
    await this.#attempt(name, record, notification);
    return viewOf(name, record, this.#options.clock.wall());
  }

  /** Returns the last error again while the pause lasts that the server has asked for with it. */
  #pauseOf({ lastDelivery: last }: ChannelRecord): ChannelWideError | undefined {
    if (last?.retryAt === undefined) return undefined;
    // After the clock was set back, the attempt has a future date. The pause must not last until then.
    const sinceAttemptMs = Math.abs(this.#options.clock.wall() - Date.parse(last.time));
    const retryAfterMs = Date.parse(last.retryAt) - Date.parse(last.time) - sinceAttemptMs;
    return retryAfterMs > 0 ? new ChannelWideError("unavailable", last.error!, { remedy: last.remedy!, retryAfterMs }) : undefined;
  }

  /** Resolves with the error if the delivery fails. Rejects if the term has ended. */
  async #attempt(name: string, record: ChannelRecord, notification?: Notification): Promise<MesarchError | undefined> {
    const { clock } = this.#options;
    this.#requireActive();
    const limitMs = Math.min(DELIVERY_TIMEOUT_MS[record.channel.kind], notification?.event === "test" ? TEST_TIMEOUT_MS : Infinity);
    using deadline = withDeadline(this.#term.signal, scaled(limitMs, clock), clock);
    try {
      this.#noteDelivery(name, record, undefined, await send(record.channel, notification, deadline.signal, clock));
      return undefined;
    } catch (cause) {
      this.#requireActive();
      const error = deadline.signal.aborted ? timeoutFailure(new URL(record.channel.url), limitMs) : toMesarchError(cause);
      this.#noteDelivery(name, record, error);
      return error;
    }
  }

  #noteDelivery(name: string, record: ChannelRecord, error: MesarchError | undefined, reply?: string): void {
    const previous = record.lastDelivery;
    const failures = error === undefined ? 0 : (previous?.failures ?? 0) + 1;
    const now = this.#options.clock.wall();
    const pauseMs = error instanceof ChannelWideError ? error.retryAfterMs : 0;
    record.lastDelivery = {
      time: new Date(now).toISOString(),
      failures,
      ...(error && { error: error.message, remedy: error.remedy }),
      ...(reply !== undefined && { reply }),
      ...(pauseMs > 0 && { retryAt: new Date(now + pauseMs).toISOString() }),
    };
    if (error !== undefined && error.message !== previous?.error)
      this.#options.log.warn("a notification channel has failed", { channel: name, reason: error.message });
    // A heartbeat's unchanged result is not written every minute.
    const isRepeated = previous !== undefined && previous.error === error?.message && (failures === 0 || failures > FAILURES_BEFORE_WARNING);
    if (!isRepeated || record.channel.kind !== "heartbeat" || this.#outdated.has(record)) this.#saveLater(name, record);
  }

  /** Deliveries do not wait for the store, so they also work during an outage of etcd. A lost result only makes the list out of date. */
  #saveLater(name: string, record: ChannelRecord): void {
    if (this.#unsaved.has(record)) return;
    this.#unsaved.add(record);
    const save = async (): Promise<void> => {
      this.#unsaved.delete(record);
      if (this.#records.get(name) !== record) return;
      this.#outdated.add(record);
      // Another delivery may change the record while the masters are asked.
      const snapshot = { ...record };
      if (encode(snapshot).length > this.#storedBytes.get(name)! && (await this.#options.isEtcdFull())) return;
      await this.#write(name, snapshot);
      this.#outdated.delete(record);
    };
    this.#queue.run(WRITES, save).catch(() => {});
  }

  async #write(name: string, record: ChannelRecord | undefined): Promise<void> {
    const change = record === undefined ? { value: null } : { value: encode(record), secret: true };
    await this.#term.store.write([{ key: `${PREFIX}${name}`, ...change }]).catch((error: unknown) => {
      this.#requireActive();
      throw error;
    });
    if (change.value === null) this.#storedBytes.delete(name);
    else this.#storedBytes.set(name, change.value.length);
  }

  #find(name: string): ChannelRecord {
    const record = this.#records.get(name);
    if (record === undefined) throw new MesarchError("not_found", `there is no channel named ${name}`, { remedy: "See mesarch notify list." });
    return record;
  }

  #requireActive(): void {
    if (!this.#term.signal.aborted) return;
    throw new MesarchError("unavailable", "this instance of the services framework is no longer active", {
      remedy: "Repeat the request. It may already have taken effect.",
    });
  }
}

function encode(record: ChannelRecord): Uint8Array {
  return Buffer.from(JSON.stringify(record));
}

function viewOf(name: string, { channel, lastDelivery, lastRefusal }: ChannelRecord, now: number): ChannelView {
  const isRecent = lastRefusal !== undefined && now < Date.parse(lastRefusal.time) + REFUSAL_WARNING_MS;
  return { name, kind: channel.kind, address: describeAddress(channel), lastDelivery, ...(isRecent && { lastRefusal }) };
}

/** Only a heartbeat needs no notification. Resolves with the server's reply, if that is of interest. */
function send(channel: Channel, notification: Notification | undefined, signal: AbortSignal, clock: Clock): Promise<string | undefined> {
  if (channel.kind === "mail") return sendMail(channel, notification!, signal, clock);
  const options = { signal, clock, wantsReply: notification === undefined || notification.event === "test" };
  if (channel.kind === "slack") return sendHttp(channel, { text: chatText(notification!) }, options);
  return sendHttp(channel, channel.kind === "webhook" ? notification : undefined, options);
}
