/** Answers other agents: sends snapshots, hands a set over, and takes the renewals of leases (21.3, 21.4, 21.6). */
import { requireWriter } from "../../core/copies/admission.ts";
import { isSameOwnership } from "../../core/copies/ownership.ts";
import { isShort } from "../../core/copies/retention.ts";
import { afterRound, followerId, parentFor, serviceFor } from "../../core/copies/serving.ts";
import { ancestryOf, historyOf, stateOf, type VolumeSet } from "../../core/copies/set-record.ts";
import type {
  CheckFetch,
  CopySource,
  FetchAnswer,
  FetchRequest,
  Ownership,
  Receiver,
  RenewAnswer,
  RenewRequest,
  SourceSet,
} from "../../core/interfaces/copy-transport.ts";
import type { SetKey } from "../../core/interfaces/snapshot-store.ts";
import type { CopyProblem, SnapshotId } from "../../core/model/volumes/copy-tasks.ts";
import { abortable } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { FetchPermits } from "./fetch-permits.ts";
import { type Lease, NO_RENEWAL } from "./lease.ts";
import { CopyError, problemOf } from "./problems.ts";
import { STALL_MS, StallTimer } from "./stall-timer.ts";
import { type Slot, TransferSlots } from "./transfer-slots.ts";
import { nameOf, type VolumeSets } from "./volume-sets.ts";

const HEARTBEAT_MS = STALL_MS / 4;
/** Comparing two large snapshots can take minutes before it yields anything. */
const MAX_SILENT_HEARTBEATS = 40;

/** The answer is the same for a set of another owner, so that it reveals nothing. */
const NO_SET: CopyProblem = { code: "outdated", message: "it has no such volumes with snapshots" };
export const SHORT_OF_SPACE: CopyProblem = {
  code: "full",
  message: "the volumes are too full to keep snapshots. Delete files, or increase their size",
};

export interface SourceOptions {
  readonly sets: VolumeSets;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly agentId: () => string;
  readonly checkFetch: CheckFetch;
  /** Undefined if this agent has no such volume. */
  readonly ownershipOf: (volume: SetKey) => Ownership | undefined;
  /** Whether a task that has not ended has a volume of the set. */
  readonly isInUse: (key: SetKey) => boolean;
  readonly leaseOf: (key: SetKey) => Lease | undefined;
  /** A writer has had room for a new snapshot. */
  readonly onRound: (key: SetKey) => void;
}

interface Offer {
  readonly snapshot: SnapshotId;
  readonly parent: SnapshotId | undefined;
}

export class SnapshotSource implements CopySource {
  readonly #options: SourceOptions;
  readonly #slots = new TransferSlots();
  readonly #permits: FetchPermits;
  /** By set and target. A new request ends the earlier one, whose caller has given up. */
  readonly #transfers = new Map<string, StallTimer>();

  constructor(options: SourceOptions) {
    this.#options = options;
    this.#permits = new FetchPermits(options.checkFetch, options.clock, options.sets);
    options.signal.addEventListener("abort", () => this.#transfers.forEach((transfer) => transfer.abort(stopping())), { once: true });
  }

  async fetch<T>(request: FetchRequest, receive: Receiver<T>, signal: AbortSignal): Promise<T> {
    const { sets, clock } = this.#options;
    if (this.#options.signal.aborted) throw stopping();
    const found = this.#find(request);
    if (found === undefined) return receive({ problem: NO_SET }, nothing());
    const { key } = found;
    const denial = request.caller === undefined ? undefined : await this.#permits.denialOf(found, request, signal);
    if (denial !== undefined) return receive({ problem: denial }, nothing());
    if (this.#options.signal.aborted) throw stopping();
    using transfer = new StallTimer(clock, signal);
    using held = new DisposableStack();
    const name = `${nameOf(key)} ${followerId(request.target)}`;
    this.#transfers.get(name)?.abort(new MesarchError("cancelled", "a newer request has replaced this one"));
    this.#transfers.set(name, transfer);
    held.defer(() => void (this.#transfers.get(name) === transfer && this.#transfers.delete(name)));
    let isUrgent = false;
    const answer = await sets.exclusively(key, async (): Promise<FetchAnswer> => {
      transfer.signal.throwIfAborted();
      if (this.#find(request) === undefined) return { problem: NO_SET };
      // The application is down during a handover, so that does not wait. A set that has handed over is a copy, and its repetitions do wait.
      isUrgent = request.purpose === "handover" && sets.get(key).state.role === "writer";
      try {
        const { snapshot, parent } = await this.#offer(key, request);
        held.use(sets.pin(key, [snapshot, parent ?? snapshot], () => transfer.abort(new MesarchError("exhausted", SHORT_OF_SPACE.message))));
        return { set: { ...describe(sets.get(key)), growingBytes: sets.store.growingBytes?.(key) }, snapshot, parent };
      } catch (error) {
        return { set: describe(sets.get(key)), problem: problemOf(error) };
      }
    });
    const { snapshot, parent } = answer;
    const hasData = snapshot !== undefined && !request.snapshots.includes(snapshot);
    // A receiver that has stopped reading holds neither the slot nor the snapshots.
    transfer.signal.addEventListener("abort", () => held.dispose(), { once: true });
    if (!hasData) return await receive(answer, nothing());
    const kind = parent === undefined ? "complete" : "difference";
    const slot = isUrgent ? undefined : this.#slots.request(kind, request, request.target.agentId, transfer.signal);
    return await receive({ ...answer, waitsFor: slot?.waitsFor }, this.#send(key, { snapshot, parent }, slot, transfer));
  }

  async renew(request: RenewRequest): Promise<RenewAnswer> {
    const set = this.#find(request);
    if (set === undefined || requireWriter(set.state, request) !== undefined) return NO_RENEWAL;
    return this.#options.leaseOf(set.key)?.renew(request.leaseSerial, set.state.leaseSerial ?? 0, request.token) ?? NO_RENEWAL;
  }

  #find({ source, ownership }: FetchRequest | RenewRequest): VolumeSet | undefined {
    const { sets, agentId, ownershipOf } = this.#options;
    const set = source.agentId === agentId() ? sets.store.find({ role: ownership.role, id: source.volumeId }) : undefined;
    const actual = set && ownershipOf(set.key);
    return actual !== undefined && isSameOwnership(actual, ownership) ? set : undefined;
  }

  async #offer(key: SetKey, request: FetchRequest): Promise<Offer> {
    const { sets, isInUse, onRound } = this.#options;
    const service = serviceFor(sets.get(key), request, request.purpose === "handover" && isInUse(key));
    if (service.kind === "refuse") throw new CopyError(service.problem);
    if (service.kind === "existing") return { snapshot: service.snapshot, parent: parentFor(sets.get(key), request) };
    if (service.kind === "round") {
      await sets.makeRoom(key);
      if (isShort(await sets.store.space(key))) throw new CopyError(SHORT_OF_SPACE);
    }
    const parent = parentFor(sets.get(key), request);
    const snapshot = await sets.takeSnapshot(key, { others: request.snapshots, isIdle: service.kind === "handover" });
    if (service.kind === "handover") {
      const ancestry = ancestryOf(sets.get(key).state);
      await sets.update(key, { role: "copy", handedOver: snapshot, followers: undefined, began: undefined, ancestry });
      await sets.store.deleteLiveFiles(key);
    } else {
      await sets.recordRound(key, afterRound(sets.get(key), request, snapshot, parent));
      await sets.prune(key);
      onRound(key);
    }
    return { snapshot, parent };
  }

  async *#send(key: SetKey, { snapshot, parent }: Offer, slot: Slot | undefined, transfer: StallTimer): AsyncIterable<Uint8Array> {
    const { sets, clock } = this.#options;
    const { signal } = transfer;
    if (slot !== undefined) yield* withHeartbeats(slot.granted, Infinity, clock);
    // After a hang of the disk, the caller may have given up long ago.
    signal.throwIfAborted();
    const chunks = sets.store.send(key, snapshot, parent, signal)[Symbol.asyncIterator]();
    try {
      for (;;) {
        const { done, value } = yield* withHeartbeats(abortable(chunks.next(), signal), MAX_SILENT_HEARTBEATS, clock);
        if (done === true) return;
        transfer.start();
        yield value;
        transfer.stop();
      }
    } finally {
      // The store ends its work when the transfer's signal fires, and may not answer before that.
      chunks.return?.().catch(() => {});
    }
  }
}

function describe(set: VolumeSet): SourceSet {
  return { state: stateOf(set.state), snapshots: historyOf(set), began: set.state.began, ancestry: ancestryOf(set.state) };
}

/** Yields empty chunks until the promise settles, and returns its value. */
async function* withHeartbeats<T>(promise: Promise<T>, most: number, clock: Clock): AsyncGenerator<Uint8Array, T> {
  const settled = promise.then((value) => ({ value }));
  for (let count = 0; count < most; count++) {
    const timeout = Promise.withResolvers<undefined>();
    const cancel = clock.after(HEARTBEAT_MS, () => timeout.resolve(undefined));
    const result = await Promise.race([settled, timeout.promise]).finally(cancel);
    if (result !== undefined) return result.value;
    yield new Uint8Array();
  }
  throw new MesarchError("timed_out", `its disk has delivered no data for ${(most * HEARTBEAT_MS) / 60_000} minutes`);
}

async function* nothing(): AsyncIterable<Uint8Array> {}

function stopping(): MesarchError {
  return new MesarchError("unavailable", "the agent is stopping");
}
