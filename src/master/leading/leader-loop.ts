/**
 * The leader's step loop (D2, section 3): it feeds inputs to the machine, commits the writes in one fenced batch at a
 * time, and then sends the messages in order.
 *
 * When the leadership ends, for any reason, the loop undoes the uncommitted writes and sends nothing more. The tables
 * then hold exactly the last state that is known to be in the registry.
 */
import { waitOverDistance } from "../../core/model/network/distance.ts";
import { TICK_MS } from "../../core/election/stall-tracker.ts";
import { MAKE_ROOM } from "../../core/interfaces/store-errors.ts";
import { failureReplies } from "../../core/master/failure-replies.ts";
import { MasterMachine } from "../../core/master/machine.ts";
import { clusterClock } from "../../core/master/state/state.ts";
import type { Input, SessionId, SubscriptionId } from "../../core/master/step/input.ts";
import type { Output } from "../../core/master/step/output.ts";
import type { Step } from "../../core/master/step/tx.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { onAbort } from "../../util/async/abort.ts";
import { inTurns } from "../../util/async/in-turns.ts";
import { Timer } from "../../util/async/timer.ts";
import { type Epoch, epochText } from "../../util/base/epoch.ts";
import type { RecurringStalls } from "../../wire/gen/mesarch/v1/overview.ts";
import { AllocationTimes } from "../reporting/allocation-times.ts";
import { packTask } from "../packed-task.ts";
import { tracedStep } from "../reporting/traced-step.ts";
import { Committer, type TransactionResult } from "./committer.ts";
import { FullStore } from "./full-store.ts";
import { Inbox } from "./inbox.ts";
import type { LeaderLoopOptions, LeadershipEnd } from "./leader-contract.ts";
import { Pacer } from "./pacer.ts";
import { Stalls } from "./stalls.ts";
import { type LeaderBatch, Uncommitted } from "./uncommitted.ts";
import { startWatchdog } from "./watchdog.ts";

/** The loop yields after this long, so that heartbeats go out and a burst does not look like a hang (2.9). */
const TURN_MS = 10;

export class LeaderLoop {
  readonly epoch: Epoch;
  /** Resolves when the leadership has ended and its uncommitted writes are undone. */
  readonly ended: Promise<LeadershipEnd>;
  readonly committer: Committer;
  readonly allocationTimes = new AllocationTimes();
  readonly #options: LeaderLoopOptions;
  readonly #inbox: Inbox;
  readonly #uncommitted: Uncommitted;
  readonly #deadlineTimer: Timer;
  readonly #pacer: Pacer;
  readonly #pauseTimer: Timer;
  readonly #stalls: Stalls;
  readonly #fullStore: FullStore;
  readonly #abort = new AbortController();
  readonly #resolveEnded: (end: LeadershipEnd) => void;
  /** Over a distance, a first transaction for this host's agent alone would make all others wait for it (3.23). */
  readonly #firstTransactionAt: number;
  #machine: MasterMachine;
  /** True while the messages of the last transaction are being sent. Inputs and the next transaction wait for that. */
  #isSending = false;
  #isEnded = false;
  #isHandingOver = false;
  /** A handover has finished all admitted work. Nothing more is written, so the successor's tables are complete (2.15). */
  #isDrained = false;
  #onProgress: () => void = () => {};
  #onDrained: () => void = () => {};

  constructor(options: LeaderLoopOptions) {
    this.#options = options;
    this.#uncommitted = new Uncommitted(options.follower.tables);
    this.#inbox = new Inbox({
      capacity: limits.mailboxInputs,
      maxBytes: limits.mailboxBytes,
      mayBegin: () => this.#uncommitted.hasRoom,
      mayRefuse: () => this.#stalls.isStalled,
      now: () => options.clock.now(),
      schedule: (wake) => options.clock.after(0, wake),
    });
    const { generation, revision } = options.machine.leadership;
    this.epoch = { generation, revision };
    this.committer = new Committer({
      ...options,
      epoch: this.epoch,
      signal: this.#abort.signal,
      onResult: (batch, result) => this.#handleResult(batch, result),
      onDeposed: () => this.end({ kind: "deposed" }),
    });
    this.#fullStore = new FullStore(options.fullRetryMs);
    this.#stalls = new Stalls(options.telemetry.log);
    const { promise, resolve } = Promise.withResolvers<LeadershipEnd>();
    this.ended = promise;
    this.#resolveEnded = resolve;
    this.#machine = this.#newMachine();
    this.#deadlineTimer = new Timer(options.clock, () => this.#inbox.deliver({ kind: "deadline" }));
    this.#pacer = new Pacer(options.pacing);
    this.#firstTransactionAt = options.clock.now() + waitOverDistance("firstTransaction", 0, options.registry.roundTripMs(), options.expireAfterMs);
    this.#pauseTimer = new Timer(options.clock, () => this.#flush());
  }

  get machine(): MasterMachine {
    return this.#machine;
  }

  get mailboxDepth(): number {
    return this.#inbox.size;
  }

  get queuedHandshakes(): number {
    return this.#inbox.handshakes;
  }

  /** How long etcd may take to answer, at its present distance (3.6). */
  get stallAfterMs(): number {
    const { stallAfterMs, registry, expireAfterMs } = this.#options;
    return waitOverDistance("stall", stallAfterMs, registry.roundTripMs(), expireAfterMs);
  }

  /** Undefined unless this leader keeps stalling (5.10). */
  get recurringStalls(): RecurringStalls | undefined {
    const { stalls, clock, registry } = this.#options;
    const summary = stalls?.recent.summary(clock.now());
    return summary && { ...summary, roundTripMs: Math.round(registry.roundTripMs()) };
  }

  get readOnly(): boolean {
    return this.#fullStore.on;
  }

  /** The revision of the tables while they hold only committed rows, and no transaction is in flight. */
  get settledRevision(): number | undefined {
    return !this.#isEnded && this.#uncommitted.isEmpty && !this.committer.isBusy ? this.committer.revision : undefined;
  }

  /** Serves until the leadership ends. */
  async run(): Promise<LeadershipEnd> {
    const { clock, canaryMs } = this.#options;
    const stopWatchdog = startWatchdog(clock, Math.min(TICK_MS, canaryMs), (now) => this.#tick(now), this.#fail);
    try {
      while (await this.#inbox.ready()) {
        // Uncommitted work is bounded. Beyond the bound the inbox fills up, and senders have to wait (13.4).
        if (this.#uncommitted.isFull) await this.#progress();
        while (this.#isSending && !this.#isEnded) await this.#progress();
        if (this.#isEnded) break;
        this.#turn();
      }
    } catch (error) {
      // A machine that has thrown must not handle the remaining inputs.
      this.#fail(error);
    } finally {
      stopWatchdog();
      this.#deadlineTimer.armAt(undefined);
      this.#pauseTimer.armAt(undefined);
    }
    return this.ended;
  }

  /** Returns false if the inbox rejects the input or the leadership is ending. The caller then answers 503. */
  submit(input: Input, bytes = 0): boolean {
    const isAdmitted = !this.#isEnded && !this.#isHandingOver && this.#inbox.push(input, bytes);
    // An agent resends a rejected update to the next leader, which traces it.
    if (isAdmitted && input.kind === "agentUpdate") this.#options.updates?.received(input.update);
    return isAdmitted;
  }

  /** Backpressure (3.18). Returns undefined if the stream may be read now, or else a promise that resolves when it may. */
  room(share: "calls" | "words", stream: SessionId | SubscriptionId): Promise<void> | undefined {
    return this.#inbox.room(share, stream);
  }

  /** Queues an input that must not be rejected, such as the end of a stream. */
  deliver(input: Input): void {
    if (!this.#isEnded) this.#inbox.deliver(input);
  }

  /** Stops admitting inputs. Resolves when the admitted ones are durable and their messages are sent (2.15). */
  async drain(signal: AbortSignal): Promise<void> {
    this.#isHandingOver = true;
    this.#options.stalls?.stop(this.#options.clock.now(), false);
    // A handover does not wait for the end of a pause.
    this.#flush();
    if (this.#isEnded || this.#checkDrained()) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#onDrained = resolve;
    const stopListening = onAbort(signal, resolve);
    await promise;
    stopListening();
    signal.throwIfAborted();
  }

  /** Ends the leadership. Pending messages are discarded, and the tables return to the last committed state (3.7). */
  end(end: LeadershipEnd): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#options.stalls?.stop(this.#options.clock.now(), end.kind === "deposed");
    this.#onProgress();
    this.#onDrained();
    this.#abort.abort(new DOMException(`leadership ${epochText(this.epoch)} is over`, "AbortError"));
    this.#uncommitted.undo();
    this.#options.follower.resume(this.committer.revision, this.committer.headModRevision);
    this.#inbox.close();
    this.#resolveEnded(end);
  }

  /** The owner of the `Sender` calls this when it receives the `writable` milestone. */
  leaveReadOnly(): void {
    if (!this.#fullStore.on) return;
    this.#options.telemetry.log.info("etcd accepts writes again");
    if (this.#fullStore.undidStep) this.#restartMachine();
    else this.#inbox.deliver({ kind: "readOnly", on: false, reason: "" });
    this.#fullStore.end();
  }

  readonly #fail = (error: unknown): void => this.end({ kind: "failed", error });

  #checkDrained(): boolean {
    this.#isDrained ||= this.#isHandingOver && this.#inbox.size === 0 && this.#uncommitted.isEmpty && !this.committer.isBusy && !this.#isSending;
    return this.#isDrained;
  }

  /** Resolves when a transaction is answered, its messages are all sent, or the leadership ends. */
  #progress(): Promise<void> {
    return new Promise((resolve) => (this.#onProgress = resolve));
  }

  #newMachine(): MasterMachine {
    const { machine, follower, clock, compatibility } = this.#options;
    return new MasterMachine({ ...machine, tables: follower.tables, wallMs: clock.wall(), compatibility: compatibility?.() }, clock.now());
  }

  #turn(): void {
    const { clock } = this.#options;
    for (const endsAt = clock.now() + TURN_MS; clock.now() <= endsAt;) {
      const input = this.#inbox.take();
      if (input === undefined) break;
      if (input.kind === "deadline" || this.#isDrained) continue;
      const { depth } = this.#uncommitted;
      this.#step(input, clock.now());
      if (this.#isEnded) return;
      const { lastArrivedAt } = this.#inbox;
      if (lastArrivedAt !== undefined && this.#uncommitted.depth > depth) this.#options.stalls?.queued(lastArrivedAt);
    }
    if (this.#isDrained) return;
    // Deadlines have their own time slice, so that they and the inputs cannot starve each other.
    for (const endsAt = clock.now() + TURN_MS; ;) {
      const due = this.#machine.nextDeadline();
      const now = clock.now();
      if (due === undefined || due > now || now > endsAt) break;
      const { allocations } = this.#machine.state.tallies;
      this.#step({ kind: "deadline" }, now);
      // A step that allocates does little else, so its duration is that of the allocation.
      if (this.#machine.state.tallies.allocations > allocations) this.allocationTimes.add(clock.now() - now, now - due);
    }
    this.#deadlineTimer.armAt(this.#machine.nextDeadline());
    this.#flush();
  }

  /** Changes of the candidate queue and of the ACLs bypass the inbox, so that they also apply to the calls queued there. */
  #step(input: Input, now: number): void {
    const { state } = this.#machine;
    const compatibility = this.#options.compatibility?.() ?? state.compatibility;
    if (compatibility !== state.compatibility) this.#handle({ kind: "compatibility", compatibility }, now);
    const { acls, taskPrivileges, passwordGrants } = this.#options.machine.settings.policy;
    const isReloaded = acls !== state.policy.acls || taskPrivileges !== state.policy.taskPrivileges || passwordGrants !== state.policy.passwordGrants;
    if (isReloaded) this.#handle({ kind: "acls", acls, taskPrivileges, passwordGrants }, now);
    this.#handle(input, now);
    state.tables.tasks.packOldest(packTask);
  }

  #handle(input: Input, now: number): void {
    let step: Step;
    try {
      step = tracedStep(this.#options.telemetry, this.#machine, input, now, this.#options.clock.wall());
    } catch (error) {
      // The caller gets an error, so that it does not retry the same call with the next leader (3.9).
      for (const reply of failureReplies(input)) this.#send(reply);
      throw error;
    }
    if (this.#fullStore.on && step.atoms.length > 0) {
      this.#fullStore.undidStep = true;
      // etcd accepts no writes, so the step is reverted. The sender of the input repeats it later (3.5).
      return this.#uncommitted.discard(step);
    }
    // The step is added before anything is sent: if sending ends the leadership, the step is undone with the others.
    const { depth } = this.#uncommitted;
    const unfenced = this.#uncommitted.add(step);
    if (this.#uncommitted.depth > depth) this.#pacer.queued(input, now);
    for (const message of unfenced) this.#send(message);
    if (step.continuation !== undefined) this.#inbox.putBack(input, step.continuation);
  }

  #send(message: Output): void {
    this.#options.sender.send(message, this.committer.revision);
  }

  /** Starts the next batch or barrier, unless one is in flight or the pacer delays it (3.20). */
  #flush(): void {
    if (this.#isEnded || this.committer.isBusy || this.#isSending) return;
    if (this.#checkDrained()) return this.#onDrained();
    const now = this.#options.clock.now();
    const batch = this.#fullStore.takeProbe(this.#options.follower.tables.meta) ?? this.#nextBatch(now);
    if (batch === undefined) return;
    this.#pacer.started(now);
    this.#inbox.wake();
    this.committer.commit(batch, clusterClock(this.#machine.state, now)).catch(this.#fail);
  }

  #nextBatch(now: number): LeaderBatch | undefined {
    if (this.#uncommitted.isEmpty) return undefined;
    const maxRows = this.committer.maxRows(now);
    const dueAt = Math.max(this.#pacer.dueAt, this.#firstTransactionAt);
    const isPaused = now < dueAt && !this.#isHandingOver && !this.#uncommitted.fillsBatch(maxRows);
    this.#pauseTimer.armAt(isPaused ? dueAt : undefined);
    return isPaused ? undefined : this.#uncommitted.next(maxRows);
  }

  #handleResult(batch: LeaderBatch, result: TransactionResult): void {
    this.#onProgress();
    this.#pacer.finished();
    switch (result.kind) {
      case "committed":
      case "passed":
        break;
      case "deposed":
        return this.end({ kind: "deposed" });
      case "noSpace":
        return this.#becomeReadOnly();
      case "tooLarge":
        this.#uncommitted.requeue();
        this.#pacer.expedite();
        return this.#flush();
      case "intruder":
        return this.end({ kind: "intruder", detail: result.detail });
      case "invalid":
        return this.#fail(new Error(`the store refused a batch: ${result.detail}`));
    }
    this.#uncommitted.committed(batch);
    if (this.#stalls.isStalled) this.#setStalled(false);
    this.#release(batch.messages).catch(this.#fail);
  }

  /** Sends the messages of a committed batch in time slices: one RECONCILE can produce a hundred thousand. */
  async #release(messages: readonly Output[]): Promise<void> {
    this.#isSending = true;
    await inTurns(this.#options.clock, TURN_MS, messages, (message) => {
      if (this.#isEnded) return;
      this.#send(message);
      for (const next of this.#uncommitted.sent(message)) this.#send(next);
    });
    if (this.#isEnded) return;
    this.#isSending = false;
    this.#onProgress();
    this.#flush();
    this.#deadlineTimer.armAt(this.#machine.nextDeadline());
  }

  /** Runs ten times a second. It handles expiry, stalls, the probe of a full store and the idle barrier (2.6, 3.5, 3.6). */
  #tick(now: number): void {
    if (this.#isEnded) return;
    const { committer } = this;
    const { expireAfterMs, canaryMs } = this.#options;
    this.#stalls.poll(now);
    this.#options.stalls?.tick(now);
    if (committer.proofAgeMs(now) >= expireAfterMs) return this.end({ kind: "expired" });
    if (!this.#stalls.isStalled && committer.stuckMs(now) >= this.stallAfterMs) this.#setStalled(true);
    if (this.#fullStore.isDue(now)) this.#flush();
    // If etcd takes seconds to answer, sequential transactions would renew the proof too late (3.6).
    if (committer.stuckMs(now) >= canaryMs) void committer.checkFence();
    if (!committer.isBusy && committer.proofAgeMs(now) >= canaryMs) {
      this.#uncommitted.addMessage({ kind: "milestone", name: "idleBarrier" });
      this.#pacer.expedite();
      this.#flush();
    }
  }

  #setStalled(on: boolean): void {
    const now = this.#options.clock.now();
    if (on) this.#stalls.begin(now);
    else this.#stalls.end();
    // This input bypasses the inbox, which may be full.
    this.#step({ kind: "stalled", on }, now);
    this.#inbox.wake();
  }

  /** etcd is out of space. The leader undoes the pending steps, keeps its key and serves reads (3.5). */
  #becomeReadOnly(): void {
    const { clock, telemetry } = this.#options;
    const wasReadOnly = this.#fullStore.on;
    this.#fullStore.begin(clock.now());
    // The refusal is an answer. If no other follows, the new machine must get a `stalled` input of its own.
    if (this.#stalls.isStalled) this.#setStalled(false);
    // Only the probe was refused, so there is nothing to undo.
    if (wasReadOnly) return this.#flush();
    telemetry.log.error(`read-only: etcd is out of space: ${MAKE_ROOM}`);
    this.#restartMachine();
    this.#inbox.deliver({ kind: "readOnly", on: true, reason: "etcd is out of space" });
  }

  #restartMachine(): void {
    this.#uncommitted.undo();
    this.#machine = this.#newMachine();
    this.#options.sender.restart((input) => this.#inbox.deliver(input));
  }
}
