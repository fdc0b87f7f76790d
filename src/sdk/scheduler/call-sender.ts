/**
 * Puts the calls of a session on its streams, so that they take effect in the order in which they were made.
 *
 * Normally each is sent at once. After trouble few are under way at a time, more with each answer until all are: when a
 * master refused one for now (503), that one goes first and alone; when streams break as soon as calls are sent, the call
 * that breaks them is found, and fails.
 */
import { Fifo } from "../../util/async/fifo.ts";
import type { Clock } from "../../util/async/clock.ts";
import { compareEpochs, epochText, NO_EPOCH, type Epoch } from "../../util/base/epoch.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { Random } from "../../util/base/random.ts";
import { PARTLY_APPLIED } from "../../core/model/sdk-http.ts";
import type { Reply } from "../../wire/gen/mesarch/v1/scheduler.ts";
import { replyError } from "../errors.ts";
import type { PendingCall, PendingCalls } from "./pending-calls.ts";
import { removeWithdrawnClaims } from "./pending-claims.ts";
import { backoffMs } from "../../util/base/backoff.ts";

/** The sending half of a stream. */
export interface CallStream {
  send(call: Uint8Array, urgent?: boolean): void;
}

/** A stream that lives for less breaks quickly, in milliseconds. */
const QUICK_MS = 1_000;
/** A call on which this many streams to one leader break in quick succession fails. */
const MOST_BREAKS = 3;

export class CallSender {
  readonly #pending: PendingCalls;
  readonly #clock: Clock;
  readonly #random: Random;
  #stream: CallStream | undefined;
  /** Sent on this stream, in order, and not answered yet. */
  readonly #underWay = new Set<PendingCall>();
  /** The ACCEPTs among them. */
  readonly #accepts = new Set<PendingCall>();
  /** Sent besides, as they are independent. */
  readonly #aside = new Set<PendingCall>();
  /** How many may be under way in order. */
  #window = Infinity;
  /** In order, beyond the window. Some may have been given up meanwhile. */
  #waiting = new Fifo<PendingCall>();
  /**
   * Number of the first call that was refused for now. What was sent behind it is sent again, whatever its answer; but for an
   * ACCEPT, which has used up its offers: its tasks would be refused by a second event, when their ids may be used again.
   */
  #refused = Infinity;
  #cancelPause: (() => void) | undefined;
  #epoch: Epoch = NO_EPOCH;
  #openedAt = 0;
  /** Streams of this epoch that broke with calls under way, in quick succession. */
  #breaks = 0;

  constructor(pending: PendingCalls, { clock, random }: { readonly clock: Clock; readonly random: Random }) {
    this.#pending = pending;
    this.#clock = clock;
    this.#random = random;
  }

  /** Sends what waits for an answer on a new stream. */
  open(stream: CallStream, epoch: Epoch): void {
    if (compareEpochs(epoch, this.#epoch) !== 0) this.#trust();
    this.#epoch = epoch;
    this.#stream = stream;
    this.#openedAt = this.#clock.now();
    removeWithdrawnClaims(this.#pending.values());
    for (const call of this.#pending.values()) this.add(call);
  }

  /** Without a stream nothing happens: what waits is sent when there is one. */
  add(call: PendingCall): void {
    if (this.#stream === undefined) return call.trace?.event("waiting for a leader");
    if (call.independent && !this.#isSuspicious()) this.#send(call, this.#aside);
    else if (this.#isFree() && !this.#couldOvertake(call)) this.#send(call, this.#underWay);
    else this.#waiting.push(call);
  }

  answered({ number, code: status, message }: Reply): void {
    const call = this.#pending.get(number);
    if (call === undefined) return; // given up meanwhile
    // The subscription has ended, so the retry goes to the next one.
    const code = status === PARTLY_APPLIED && call.kind === "ACCEPT" ? 503 : status;
    const outcome = code < 300 ? undefined : replyError(call.kind, code, message);
    if (code === 503) call.refusals += 1;
    if (code === 503) call.trace?.event("refused for now", { "error.message": message });
    if (this.#aside.delete(call)) {
      if (code !== 503) return call.settle(outcome);
      call.cancelPause = this.#clock.after(this.#pauseMs(call), () => this.#send(call, this.#aside));
      return;
    }
    this.#underWay.delete(call);
    this.#accepts.delete(call);
    if (code === 503) this.#refused = Math.min(this.#refused, number);
    else if (number < this.#refused || call.kind === "ACCEPT") {
      this.#window += 1;
      call.settle(outcome);
    }
    this.#goOn();
  }

  /** To be called when a call has its outcome or was given up. */
  settled(call: PendingCall): void {
    this.#aside.delete(call);
    this.#accepts.delete(call);
    if (this.#underWay.delete(call)) this.#goOn();
  }

  /** The stream is gone; `broke` says why, if that was not our doing. */
  close(broke?: string): void {
    const suspects = [...this.#underWay, ...this.#aside];
    this.#stream = undefined;
    this.#underWay.clear();
    this.#accepts.clear();
    this.#aside.clear();
    this.#waiting.clear();
    this.#refused = Infinity;
    this.#cancelPause?.();
    this.#cancelPause = undefined;
    for (const call of this.#pending.values()) {
      call.cancelPause?.();
      call.cancelPause = undefined;
      if (call.sent && !call.repeatable) call.settle();
    }
    if (broke === undefined) this.#trust();
    else if (suspects.length > 0) this.#suspect(suspects, broke);
  }

  #trust(): void {
    this.#breaks = 0;
    this.#window = Infinity;
  }

  /** Once may be chance. After the second time few calls go at a time, until one is alone when it happens. */
  #suspect(calls: readonly PendingCall[], reason: string): void {
    this.#breaks = this.#isYoung() ? this.#breaks + 1 : 1;
    this.#window = this.#breaks > 1 ? 1 : Infinity;
    if (this.#breaks < MOST_BREAKS || calls.length > 1) return;
    this.#breaks = 0;
    for (const call of calls) call.settle(breaksStreams(call.kind, reason));
  }

  /** Streams break, and any call may be the reason. */
  #isSuspicious(): boolean {
    return this.#breaks > 1 && this.#isYoung();
  }

  #isYoung(): boolean {
    return this.#clock.now() - this.#openedAt < QUICK_MS;
  }

  #isFree(): boolean {
    const isHeld = this.#refused < Infinity || this.#cancelPause !== undefined || this.#waiting.length > 0;
    return !isHeld && this.#underWay.size < this.#window;
  }

  /** If the ACCEPT gets a 503, the master would answer these calls with TASK_GONE for a task that is yet to be launched. */
  #couldOvertake({ kind }: PendingCall): boolean {
    return this.#accepts.size > 0 && (kind === "KILL" || kind === "RECONCILE");
  }

  #goOn(): void {
    if (this.#stream === undefined || this.#cancelPause !== undefined) return;
    if (this.#refused < Infinity) {
      // What was sent behind the refused one is answered first: an answer does not say to which sending it belongs.
      if (this.#underWay.size === 0) this.#startOver();
      return;
    }
    while (this.#waiting.length > 0 && this.#underWay.size < this.#window) {
      if (this.#couldOvertake(this.#waiting.peek()!)) return;
      const call = this.#waiting.shift()!;
      if (this.#pending.get(call.number) === call) this.#send(call, this.#underWay);
    }
    if (this.#waiting.length === 0 && this.#underWay.size < this.#window) this.#window = Infinity;
  }

  /** After a pause, from the refused call on. */
  #startOver(): void {
    const refused = this.#pending.get(this.#refused);
    this.#refused = Infinity;
    this.#window = 1;
    this.#waiting.clear();
    removeWithdrawnClaims(this.#pending.values());
    for (const call of this.#pending.values()) {
      const isAside = this.#aside.has(call) || call.cancelPause !== undefined;
      if (!isAside) this.#waiting.push(call);
    }
    this.#cancelPause = this.#clock.after(refused === undefined ? 0 : this.#pauseMs(refused), () => {
      this.#cancelPause = undefined;
      this.#goOn();
    });
  }

  #send(call: PendingCall, among: Set<PendingCall>): void {
    if (this.#stream === undefined) return;
    call.trace?.event(call.sent ? "sent again" : "sent", { "mesarch.epoch": epochText(this.#epoch) });
    call.sent = true;
    call.cancelPause = undefined;
    among.add(call);
    if (call.kind === "ACCEPT") this.#accepts.add(call);
    this.#stream.send(call.bytes, call.independent);
  }

  /** Jittered, as many clients are refused at the same moment. */
  #pauseMs({ refusals }: PendingCall): number {
    return backoffMs(refusals - 1, 10, 1_000) * (0.5 + this.#random.uniform() / 2);
  }
}

function breaksStreams(kind: string, reason: string): MesarchError {
  return new MesarchError("internal", `${kind}: the connection was lost ${MOST_BREAKS} times immediately after sending it (${reason})`, {
    remedy: "The call may still have taken effect: reconcile before you repeat it.",
  });
}
