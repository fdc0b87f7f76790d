/**
 * Decides when a leader opens the session of each agent (5.3). A session opens when either side has something to send, and the others
 * open in the background. So the few agents with news do not wait behind thousands without any:
 *
 *   a7 knocks: a task has crashed  --+
 *   the leader has a kill for a9   --+-->  urgent     a7 a9         --+
 *                                          reserved   a4            --+-->  lead, report, confirm
 *                                          idle       a1 a2 a3 ...  --+
 *
 *   the stream                                         its session opens
 *   has knocked, or the leader wants its agent         first, while fewer than 256 handshakes are in progress
 *   belongs to an agent with unused reservations       next, while fewer than 96 are
 *   is idle                                            last, while fewer than 96 are
 *   has the id of a stream that opens or reports       together with that one, so that a clone meets its original (8.6)
 *
 * Within each rank, principals take turns. The queue decides only the order: every session is fenced and settled in the same way.
 *
 * A handshake is in progress until the leader has handled the report. An agent that takes over 100 ms to report does not count meanwhile,
 * so dead hosts delay others only briefly. A busy leader may queue one more handshake for each other input that has priority (3.17).
 */
import type { Logger } from "../../telemetry/logs/logger.ts";
import type { Clock } from "../../util/async/clock.ts";
import { Timer } from "../../util/async/timer.ts";
import { FairQueue } from "../../util/base/fair-queue.ts";
import type { Report } from "../../wire/gen/mesarch/v1/agents.ts";
import type { GreetedStream, GreetedStreams } from "./greeted-streams.ts";
import type { AgentDirectory, AgentNeed } from "./leadership.ts";

export interface SessionQueueSettings {
  /** Background sessions open while fewer handshakes are in progress. Any other input of the leader may wait behind this many. */
  readonly window: number;
  /** The same for urgent sessions. It matters when most agents have news. */
  readonly urgentWindow: number;
  /**
   * An agent that has not reported by then leaves the window, so that dead hosts cannot block it. Its session stays open. The time must
   * cover several turns of a busy leader. Otherwise unread reports leave the window too, and urgent messages queue behind them.
   */
  readonly reportTimeoutMs: number;
  /** The pause between two refills of the window. */
  readonly refillMs: number;
}

export const defaultSessionQueue: SessionQueueSettings = Object.freeze({ window: 96, urgentWindow: 256, reportTimeoutMs: 100, refillMs: 2 });

export interface SessionQueueDeps<Stream extends GreetedStream> {
  readonly settings: SessionQueueSettings;
  readonly streams: GreetedStreams<Stream>;
  readonly directory: AgentDirectory;
  readonly clock: Clock;
  readonly log: Logger | undefined;
  /** The handshakes in the leader's inbox that count toward the window. */
  readonly queuedHandshakes: () => number;
  readonly hasSession: (stream: Stream) => boolean;
  readonly openSession: (stream: Stream) => void;
  /** Called when streams begin to wait, and when none waits any more. */
  readonly onBacklog: (hasBacklog: boolean) => void;
}

type Reason = AgentNeed | "knock" | "wanted";
type Rank = "urgent" | "reserved" | "idle";

const RANKS: Readonly<Record<Reason, Rank>> = { knock: "urgent", wanted: "urgent", pending: "urgent", reserved: "reserved", idle: "idle" };
/** A refill ranks at most this many of the streams that are older than the leadership (13.8). */
export const RANKED_PER_REFILL = 1_000;
/** Ranking parses an agent's resources. So the refills after the first rank fewer, and leave time for the urgent sessions. */
const RANKED_PER_LATER_REFILL = 200;

export class SessionQueue<Stream extends GreetedStream> {
  readonly #deps: SessionQueueDeps<Stream>;
  readonly #refillTimer: Timer;
  readonly #queues: Readonly<Record<Rank, FairQueue<Stream>>> = { urgent: new FairQueue(), reserved: new FairQueue(), idle: new FairQueue() };
  /** The streams in those queues. */
  readonly #waiting = new Map<Stream, Reason>();
  /** The streams that are older than the leadership, until all of them are in the queues. */
  #unranked: Iterator<Stream, void> | undefined;
  /** Until when each expected report counts as a handshake in progress, earliest first. */
  readonly #expectedUntil = new Map<Stream, number>();
  #hasBacklog = false;

  constructor(deps: SessionQueueDeps<Stream>) {
    this.#deps = deps;
    this.#refillTimer = new Timer(deps.clock, () => this.#refill());
  }

  /** The sessions of a small cluster are all open when this returns. */
  start(): void {
    this.#unranked = this.#deps.streams.knockingFirst();
    this.#refill();
  }

  stop(): void {
    this.#setBacklog(false);
  }

  /** Call it when a stream has greeted or knocked. */
  add(stream: Stream): void {
    this.#rank(stream);
    if (this.#hasBacklog) this.#openUrgent();
    else this.#refill();
  }

  delete(stream: Stream): void {
    this.#dequeue(stream);
    this.#expectedUntil.delete(stream);
  }

  /** The leader has work for this agent. */
  want(agentId: string): void {
    if (!this.#hasBacklog) return;
    for (const stream of this.#unopenedStreamsOf(agentId)) this.#enqueue(stream, "wanted");
    this.#openUrgent();
  }

  /** Call it before the leader gets the report. A report can name an agent that its stream's greeting did not name. */
  beforeReport(stream: Stream, report: Report): void {
    this.#expectedUntil.delete(stream);
    if (!this.#hasBacklog) return;
    for (const other of this.#group(stream, this.#deps.directory.idOfReport(report))) this.#open(other, "same id");
  }

  #refill(): void {
    const { window } = this.#deps.settings;
    this.#rankOlderStreams();
    this.#openUrgent();
    this.#openFrom("reserved", window);
    this.#openFrom("idle", window);
    this.#setBacklog(this.#waiting.size > 0 || this.#unranked !== undefined);
  }

  #rankOlderStreams(): void {
    const limit = this.#hasBacklog ? RANKED_PER_LATER_REFILL : RANKED_PER_REFILL;
    for (let count = 0; count < limit && this.#unranked !== undefined; count += 1) {
      const next = this.#unranked.next();
      if (next.done === true) this.#unranked = undefined;
      else this.#rank(next.value);
    }
  }

  #rank(stream: Stream): void {
    const { streams, directory, hasSession } = this.#deps;
    if (hasSession(stream)) return;
    this.#enqueue(stream, streams.isKnocking(stream) ? "knock" : directory.needOf(stream.greeting, stream.caller));
  }

  #openUrgent(): void {
    const { settings, log } = this.#deps;
    this.#openFrom("urgent", settings.urgentWindow);
    if (!this.#queues.urgent.isEmpty) log?.debug("the window of urgent sessions is full", { waiting: this.#waiting.size });
  }

  #openFrom(rank: Rank, window: number): void {
    for (let room = window - this.#handshakesInProgress(); room > 0;) {
      const next = this.#queues[rank].take();
      if (next === undefined) return;
      const reason = this.#waiting.get(next)!;
      const group = new Set([...this.#group(next, this.#deps.directory.idOfGreeting(next.greeting)), next]);
      for (const stream of group) this.#open(stream, stream === next ? reason : "same id");
      room -= group.size;
    }
  }

  #open(stream: Stream, reason: Reason | "same id"): void {
    const { clock, settings, log, openSession } = this.#deps;
    this.#dequeue(stream);
    this.#expectedUntil.set(stream, clock.now() + settings.reportTimeoutMs);
    log?.debug(`opening an agent's session: ${reason}`, { address: stream.greeting.address.slice(0, 100), waiting: this.#waiting.size });
    openSession(stream);
  }

  #handshakesInProgress(): number {
    const { clock, log, queuedHandshakes } = this.#deps;
    const now = clock.now();
    for (const [stream, until] of this.#expectedUntil) {
      if (until > now) break;
      this.#expectedUntil.delete(stream);
      log?.debug("an agent is slow to report", { waiting: this.#waiting.size });
    }
    return this.#expectedUntil.size + queuedHandshakes();
  }

  /** The streams that must be open before this one is judged. A caller that names another principal's agent moves no stream forward. */
  #group({ caller }: Stream, agentId: string): Stream[] {
    return this.#deps.directory.mayClaim(caller, agentId) ? this.#unopenedStreamsOf(agentId) : [];
  }

  /** Oldest first, because the leader takes the higher session of a process for its newer one (8.5). */
  #unopenedStreamsOf(agentId: string): Stream[] {
    const { streams, directory, hasSession } = this.#deps;
    const candidates = streams.of(agentId, directory.incarnationOf(agentId));
    return candidates.filter((stream) => !hasSession(stream) && directory.mayClaim(stream.caller, agentId));
  }

  /** An urgent stream keeps its place. */
  #enqueue(stream: Stream, reason: Reason): void {
    const earlier = this.#waiting.get(stream);
    if (earlier !== undefined && RANKS[earlier] === "urgent") return;
    this.#dequeue(stream);
    this.#waiting.set(stream, reason);
    this.#queues[RANKS[reason]].add(stream.caller.principal, stream);
  }

  #dequeue(stream: Stream): void {
    const reason = this.#waiting.get(stream);
    if (reason === undefined) return;
    this.#waiting.delete(stream);
    this.#queues[RANKS[reason]].delete(stream.caller.principal, stream);
  }

  #setBacklog(hasBacklog: boolean): void {
    const { clock, settings, onBacklog } = this.#deps;
    this.#refillTimer.armAt(hasBacklog ? clock.now() + settings.refillMs : undefined);
    if (hasBacklog === this.#hasBacklog) return;
    this.#hasBacklog = hasBacklog;
    onBacklog(hasBacklog);
  }
}
