/** Fetches one snapshot from another agent into a set of this one (21.3). */
import { beforeReceiving, expendableAfterFailure } from "../../core/copies/retention.ts";
import { checkOffer } from "../../core/copies/serving.ts";
import { historyOf } from "../../core/copies/set-record.ts";
import type { CopyTransport, FetchAnswer, FetchRequest, RenewRequest, SourceSet } from "../../core/interfaces/copy-transport.ts";
import type { SetKey } from "../../core/interfaces/snapshot-store.ts";
import type { CopyProblem, SetAddress, SnapshotId } from "../../core/model/volumes/copy-tasks.ts";
import { abortable } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { sameContent } from "../../util/base/same-content.ts";
import { describeError } from "../runs/preparation/pipeline.ts";
import { projectOf } from "../runs/run-spec.ts";
import type { CopyTask } from "./copy-task.ts";
import { CopyError, isFull, problemOf } from "./problems.ts";
import { StallTimer } from "./stall-timer.ts";
import { TransferSlots } from "./transfer-slots.ts";
import type { VolumeSets } from "./volume-sets.ts";

export interface FetcherOptions {
  readonly sets: VolumeSets;
  readonly transport: CopyTransport;
  readonly clock: Clock;
  readonly address: string;
  readonly agentId: () => string;
}

export type Wanted = Pick<FetchRequest, "purpose" | "source" | "lineage" | "generation" | "snapshot" | "leaseSerial" | "reached">;

export class SnapshotFetcher {
  readonly #options: FetcherOptions;
  readonly #slots = new TransferSlots();
  /** The tasks whose last difference could not be applied. */
  readonly #needAll = new WeakSet<CopyTask>();

  constructor(options: FetcherOptions) {
    this.#options = options;
  }

  /** Identifies the caller in a request on behalf of the task. */
  callerFor({ key, ownerships }: CopyTask): Pick<RenewRequest, "target" | "ownership"> {
    const { agentId, address } = this.#options;
    return { target: { agentId: agentId(), address, volumeId: key.id }, ownership: ownerships[0]! };
  }

  /** Resolves when the snapshot is complete in the task's set, which must be a copy. It tries again while it can make room. */
  async fetch(task: CopyTask, wanted: Wanted, signal: AbortSignal): Promise<SnapshotId> {
    const { sets } = this.#options;
    const { key } = sets.get(task.key);
    for (;;) {
      await sets.exclusively(key, () => sets.makeRoom(key));
      try {
        return await task.withProgress((onProgress) => this.#attempt(task, key, wanted, signal, onProgress));
      } catch (error) {
        signal.throwIfAborted();
        if (!isFull(error) || !(await sets.exclusively(key, () => sets.drop(key, expendableAfterFailure(sets.get(key)))))) throw error;
      }
    }
  }

  async #attempt(task: CopyTask, key: SetKey, wanted: Wanted, signal: AbortSignal, onProgress: (bytes: number) => void): Promise<SnapshotId> {
    const { sets, transport, clock } = this.#options;
    const { source, purpose } = wanted;
    const needsAll = this.#needAll.has(task);
    const project = projectOf(task.task.accepted.task!);
    const request: FetchRequest = { ...wanted, ...this.callerFor(task), project, snapshots: historyOf(sets.get(key)), needsAll };
    using transfer = new StallTimer(clock, signal);
    const kind = needsAll || request.snapshots.length === 0 ? "complete" : "difference";
    if (purpose !== "handover") {
      const { waitsFor, granted } = this.#slots.request(kind, request, source.agentId, transfer.signal);
      await task.reportingWait(waitsFor && { side: "target", cause: waitsFor }, granted);
    }
    let receiving: Promise<SnapshotId> | undefined;
    const receive = (answer: FetchAnswer, data: AsyncIterable<Uint8Array>): Promise<SnapshotId> => {
      transfer.stop();
      transfer.signal.throwIfAborted();
      return (receiving = this.#receive(task, key, request, answer, new IncomingData(data, transfer, onProgress)));
    };
    transfer.start();
    try {
      return await abortable(transport.fetch(request, receive, transfer.signal), transfer.signal);
    } catch (error) {
      // Nothing may change the set after this call has ended.
      transfer.abort(error);
      return await (receiving ?? Promise.reject(unreachable(source, error)));
    }
  }

  async #receive(task: CopyTask, key: SetKey, request: FetchRequest, answer: FetchAnswer, data: IncomingData): Promise<SnapshotId> {
    const { store } = this.#options.sets;
    await this.#rememberSource(key, request, answer);
    const problem = answer.problem ?? checkOffer(request, answer)?.problem;
    if (problem !== undefined) throw new CopyError(ofSource(request.source, problem));
    const snapshot = answer.snapshot!;
    if (request.snapshots.includes(snapshot)) return snapshot;
    if (request.purpose !== "seed") await this.#prepareReceipt(key, answer.set!);
    await store.matchSource?.(key, answer.set!.growingBytes);
    try {
      const chunks = await task.reportingWait(answer.waitsFor && { side: "source", cause: answer.waitsFor }, data.begin());
      await store.receive(key, snapshot, chunks, data.signal);
    } catch (error) {
      if (data.failure !== undefined) throw unreachable(request.source, data.failure);
      if (!isFull(error) && answer.parent !== undefined) this.#needAll.add(task);
      throw error;
    }
    this.#needAll.delete(task);
    return snapshot;
  }

  /** Stores the ancestry, and marks the newest snapshot if the writer lacks its writes (21.12). */
  async #prepareReceipt(key: SetKey, source: SourceSet): Promise<void> {
    const { sets } = this.#options;
    if (sameContent(beforeReceiving(sets.get(key), source), sets.get(key).state)) return;
    await sets.exclusively(key, () => sets.update(key, beforeReceiving(sets.get(key), source)));
  }

  /** Also after a refusal. The inventory names that agent (21.7). */
  async #rememberSource(key: SetKey, { purpose, lineage, generation, source: address }: FetchRequest, { set }: FetchAnswer): Promise<void> {
    const { sets } = this.#options;
    if (purpose === "seed" || set?.state.lineage !== lineage || set.state.generation < generation) return;
    const source = { agentId: address.agentId, address: address.address, volumeId: address.volumeId, state: set.state, snapshots: set.snapshots };
    await sets.exclusively(key, () => (sameContent(sets.get(key).state.source, source) ? undefined : sets.update(key, { source })));
  }
}

/** The chunks of a transfer, under its stall timer. */
class IncomingData {
  readonly #chunks: AsyncIterator<Uint8Array>;
  readonly #transfer: StallTimer;
  readonly #onProgress: (bytes: number) => void;
  #bytes = 0;

  constructor(data: AsyncIterable<Uint8Array>, transfer: StallTimer, onProgress: (bytes: number) => void) {
    this.#chunks = data[Symbol.asyncIterator]();
    this.#transfer = transfer;
    this.#onProgress = onProgress;
  }

  get signal(): AbortSignal {
    return this.#transfer.signal;
  }

  /** Set if the transfer broke off, as opposed to a failure of this host. */
  get failure(): unknown {
    return this.signal.reason;
  }

  /** Resolves when the source has begun to send. */
  async begin(): Promise<AsyncIterable<Uint8Array>> {
    return this.#from(await this.#next());
  }

  async *#from(first: Uint8Array | undefined): AsyncIterable<Uint8Array> {
    for (let chunk = first; chunk !== undefined; chunk = await this.#next()) {
      this.#onProgress((this.#bytes += chunk.length));
      yield chunk;
    }
  }

  async #next(): Promise<Uint8Array | undefined> {
    try {
      for (;;) {
        this.#transfer.start();
        const { done, value } = await abortable(this.#chunks.next(), this.signal);
        this.#transfer.stop();
        if (done === true || value.length > 0) return done === true ? undefined : value;
      }
    } catch (error) {
      this.#transfer.abort(error);
      throw error;
    }
  }
}

function ofSource({ address }: SetAddress, problem: CopyProblem): CopyProblem {
  return problemOf(new CopyError({ ...problem, message: `the agent at ${address} sent no snapshot: ${problem.message}` }));
}

function unreachable({ address }: SetAddress, error: unknown): CopyError {
  const message = `cannot fetch a snapshot from the agent at ${address}: ${describeError(error)}`;
  return new CopyError({ code: "unreachable", message });
}
