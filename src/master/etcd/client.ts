import type { CallOptions } from "@grpc/grpc-js";
import type { Etcd3 } from "etcd3";
import { setTimeout as delay } from "node:timers/promises";
import { abortable, anySignal } from "../../util/async/abort.ts";
import { roundTripToQuorum, waitOverDistance } from "../../core/model/network/distance.ts";
import { StoreError, StoreUnavailable } from "../../core/interfaces/store-errors.ts";
import type { EtcdMember } from "../../wire/gen/mesarch/v1/overview.ts";
import { ANSWER_MAX_MS, Endpoint, type EndpointOwner } from "./endpoint.ts";
import { expiryWarnings, validities } from "./expiry.ts";
import { storeError } from "./faults.ts";
import { doubtsOf, isAgreed, isSetAside, refusalOf, storeCluster } from "./membership.ts";
import type { EtcdConfig, EtcdTls } from "./options.ts";
import { CommitProgress, type CommitStall, HungLeaderDetector } from "./progress.ts";
import type { MemberSize } from "./size.ts";
import type { MemberStatus } from "./status.ts";
import { backoffMs } from "../../util/base/backoff.ts";
import { startTimeout } from "../../util/async/timeout.ts";
import { backgroundClock } from "../../util/async/clock.ts";

export type Call<T> = (etcd: Etcd3, options: CallOptions) => Promise<T>;

export interface RepeatOptions {
  readonly signal: AbortSignal;
  /** Hears of each copy that got no definite answer. */
  readonly onAttempt?: (error: StoreError) => void;
  /** Gives up, with the last error, after this many milliseconds; never if not said. */
  readonly patienceMs?: number;
  /** Errors to repeat after, given whether another copy may still take effect; StoreUnavailable if not said. */
  readonly retry?: (error: StoreError, inDoubt: boolean) => boolean;
}

/** Pauses after each round in which every endpoint failed at once, in milliseconds. */
const BACKOFF_FIRST_MS = 25;
const BACKOFF_MAX_MS = 200;

/** Once the pauses are that long and no member takes requests, the next round waits until one does, and at most this long. */
const UNSERVED_MAX_MS = 2_000;

/** How long after the first answer more than half of the endpoints are waited for, to tell which cluster is the store. */
const FIRST_PATIENCE_MS = 5_000;

const STALLED = "it responds, but stores none of the writes that the other members store";

/** The members of one etcd cluster, one of them preferred until it fails. Who is no part of it, or not yet, is asked nothing. */
export class EtcdClient {
  readonly config: EtcdConfig;
  #endpoints: readonly Endpoint[];
  /** Members that were discovered and have not responded yet. They do not count towards a majority of the endpoints. */
  readonly #discovered = new Set<Endpoint>();
  #preferred: Endpoint;
  /** The member that leads etcd and the term, as far as known. */
  #leader: Endpoint | undefined;
  #term = 0;
  readonly #hungLeader = new HungLeaderDetector();
  readonly #commits = new CommitProgress();
  /** The etcd cluster that is the store, once that is known. */
  #cluster: string | undefined;
  readonly #clusterKnown = Promise.withResolvers<void>();
  #cancelPatience: (() => void) | undefined;
  #isPatient = true;
  #doubts: readonly string[] = [];
  #tls: EtcdTls | undefined;
  #validities: ReturnType<typeof validities> = [];
  #newLeader = new AbortController();
  /** Aborts when a member takes requests. It exists only while a caller waits for that, because aborting creates an error. */
  #served: AbortController | undefined;
  #closed = false;
  readonly #owner: EndpointOwner = {
    onStatus: (endpoint, status) => this.#onStatus(endpoint, status),
    healthyLeader: () => (this.#leader?.healthy === true ? this.#leader : undefined),
    appliedIndexOf: (cluster) => Math.max(0, ...this.#endpoints.map(({ healthy, status }) => (healthy && status?.clusterId === cluster ? status.appliedIndex : 0))),
  };

  constructor(config: EtcdConfig) {
    this.config = config;
    this.#takeTls(config.tls);
    this.#endpoints = config.endpoints.map((address) => new Endpoint(address, config, this.#owner));
    this.#preferred = this.#endpoints[0]!;
  }

  /**
   * Connects to the members that are new in `addresses`, and drops those that are not in it. It drops none while the
   * store is only a guess, because the list may then be that of a stray cluster.
   */
  setMembers(addresses: readonly string[]): void {
    if (this.#closed) return;
    const known = [...this.#endpoints, ...this.#discovered];
    const config = { ...this.config, ...(this.#tls && { tls: this.#tls }) };
    for (const address of addresses.filter((each) => !known.some((endpoint) => endpoint.address === each))) {
      this.#discovered.add(new Endpoint(address, config, this.#owner));
    }
    const kept = this.#endpoints.filter(({ address }) => addresses.includes(address));
    if (kept.length === 0 || !this.isCertain) return;
    this.#endpoints = kept;
    if (!kept.includes(this.#preferred)) this.#preferred = kept[0]!;
    for (const removed of known.filter(({ address }) => !addresses.includes(address))) {
      if (this.#leader === removed) this.#leader = undefined;
      this.#discovered.delete(removed);
      removed.close();
    }
  }

  /** Where the next call goes: the leading member while it is healthy, since others would only forward to it. */
  endpoint(): Endpoint {
    if (this.#leader?.healthy) this.#preferred = this.#leader;
    else if (!this.#preferred.healthy) this.#preferred = this.#after(this.#preferred);
    return this.#preferred;
  }

  /** Polls all members more often for a while, to find etcd's next leader as soon as there is one. */
  hasten(): void {
    for (const each of this.#endpoints) each.hasten();
  }

  /** Turns away from a member that failed a call or a stream; its next good pulse may bring it back. */
  avoid(endpoint: Endpoint, error: StoreUnavailable): void {
    if (this.#closed) return;
    this.config.onTrouble(error);
    endpoint.healthy = false;
    this.hasten();
    if (this.#preferred === endpoint) this.#preferred = this.#after(endpoint);
  }

  /**
   * One copy of a request. Throws a StoreError; after StoreUnavailable the next call goes elsewhere. `late` hears the
   * answer of a copy that was not waited for any more, or how it failed after all.
   */
  async #copy<T>(operation: string, timeoutMs: number, call: Call<T>, late: Late<T>): Promise<T> {
    if (this.#cluster === undefined) await within(this.#clusterKnown.promise, timeoutMs).catch(() => this.#failUnknown(operation));
    const endpoint = this.endpoint();
    const answer = call(endpoint.etcd, endpoint.unary(ANSWER_MAX_MS));
    try {
      return await abortable(within(answer, timeoutMs), this.#newLeader.signal);
    } catch (cause) {
      answer.then(late.answered, (after: unknown) => {
        if (after !== cause) late.failed(storeError(operation, endpoint.address, after));
      });
      const error = storeError(operation, endpoint.address, cause);
      if (cause instanceof NewLeader) throw error; // not the fault of this member
      if (error instanceof StoreUnavailable) this.avoid(endpoint, error);
      throw error;
    }
  }

  /**
   * Repeats a request, unchanged, until one of its copies has a definite answer, late or not: a store that takes longer
   * than the next copy waits is slow, not away. Only for requests of which all copies together do what one does. Throws a StoreError other than StoreUnavailable (unless out of patience), or the signal's reason.
   */
  async repeat<T>(operation: string, call: Call<T>, { signal, onAttempt, patienceMs, retry = isUnavailable }: RepeatOptions): Promise<T> {
    const timeouts = this.config.copyTimeoutsMs;
    const giveUpAt = patienceMs === undefined ? Infinity : performance.now() + patienceMs;
    let unanswered = 0;
    /** Copies that may have taken effect, or may yet. */
    const inDoubt = new Set<number>();
    const late = Promise.withResolvers<T>();
    for (let copy = 0; ; copy += 1) {
      const startedAt = performance.now();
      const timeoutMs = waitOverDistance("resend", timeouts[Math.min(unanswered, timeouts.length - 1)]!, this.roundTripMs);
      try {
        const failed = (error: StoreError): unknown => mayLand(error) || inDoubt.delete(copy);
        return await abortable(Promise.race([this.#copy(operation, timeoutMs, call, { answered: late.resolve, failed }), late.promise]), signal);
      } catch (error) {
        signal.throwIfAborted();
        if (this.#closed || !(error instanceof StoreError) || !retry(error, inDoubt.size > 0)) throw error;
        onAttempt?.(error);
        if (mayLand(error)) {
          unanswered += 1;
          inDoubt.add(copy);
        }
        if (performance.now() >= giveUpAt) throw error;
      }
      await this.pause(copy, startedAt, signal, giveUpAt);
    }
  }

  /**
   * Waits a little once every member was tried, unless the failed try took longer than that anyway. `until`: no longer than that
   * for a member that takes requests.
   */
  async pause(failures: number, startedAt: number, signal: AbortSignal, until = Infinity): Promise<void> {
    const round = Math.floor((failures + 1) / this.#endpoints.length);
    if (round === 0) return;
    const planned = backoffMs(round - 1, BACKOFF_FIRST_MS, Infinity);
    const backoff = Math.min(planned, BACKOFF_MAX_MS) - (performance.now() - startedAt);
    if (backoff > 0) await delay(backoff, undefined, { signal }).catch(() => signal.throwIfAborted());
    if (planned <= BACKOFF_MAX_MS || this.#closed || this.#endpoints.some(({ healthy }) => healthy)) return;
    // Each failed request costs a connection, and brings no quorum: the pulses tell when there is one.
    const left = Math.min(UNSERVED_MAX_MS, until - performance.now());
    using either = anySignal([signal, (this.#served ??= new AbortController()).signal]);
    if (left > 0) await delay(left, undefined, { signal: either.signal }).catch(() => signal.throwIfAborted());
  }

  /** Of all members that are there, since each refuses by its own, and one that does makes all refuse. */
  get sizes(): readonly MemberSize[] {
    return this.#endpoints.flatMap(({ healthy, status }) => (healthy && status !== undefined ? [status] : []));
  }

  /** To the members that a commit needs (3.23). */
  get roundTripMs(): number {
    return roundTripToQuorum(this.#endpoints.map((each) => ({ roundTripMs: each.trouble === undefined ? each.roundTrips.ms : undefined, isLeader: each === this.#leader })));
  }

  /** The state of each member, as of its last pulse. */
  get members(): EtcdMember[] {
    // Its heartbeats still reach the other members, so it is not down.
    const stalledLeader = this.commitStall?.leader;
    return this.#endpoints.map(({ address, healthy, isStalled, status, trouble, servedAt }) => ({
      endpoint: address,
      healthy,
      isLeader: healthy && status?.isLeader === true,
      version: status?.version ?? "",
      usedBytes: status?.inUseBytes ?? 0,
      error: healthy ? "" : isStalled ? STALLED : (trouble?.message ?? ""),
      ...(isStalled && { isStalled }),
      ...(!healthy && address !== stalledLeader && !isSetAside(status, this.#cluster) && { downMs: Math.round(performance.now() - servedAt) }),
    }));
  }

  /** Set while etcd has a leader, and its log does not grow (3.22). */
  get commitStall(): CommitStall | undefined {
    return this.#commits.stall(this.#endpoints.filter(({ status }) => !isSetAside(status, this.#cluster)), performance.now());
  }

  /** To be called where the first request is sent: throws a MesarchError if this store will not do. */
  admit(): void {
    const refusal = this.#cluster === undefined ? undefined : refusalOf(this.#endpoints, this.#cluster);
    if (refusal !== undefined) throw refusal;
  }

  /** False while the store is only the best guess, since too few members answer. */
  get isCertain(): boolean {
    return this.#cluster !== undefined && isAgreed(this.#endpoints, this.#cluster);
  }

  /** What operators should know of single members, and of certificates. */
  get doubts(): readonly string[] {
    return this.#doubts;
  }

  get expiries(): readonly string[] {
    return expiryWarnings(this.#validities, Date.now());
  }

  /** As last renewed. */
  get tls(): EtcdTls | undefined {
    return this.#tls;
  }

  renewTls(tls: EtcdTls): void {
    this.#takeTls(tls);
    for (const endpoint of [...this.#endpoints, ...this.#discovered]) endpoint.renewTls(tls);
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** Ends all streams and lets calls in flight fail. */
  close(): void {
    this.#closed = true;
    this.#cancelPatience?.();
    this.#served?.abort();
    for (const endpoint of [...this.#endpoints, ...this.#discovered]) endpoint.close();
  }

  /** Nobody knows yet which cluster is the store: for want of answers, or because they are refused. */
  #failUnknown(operation: string): never {
    const cause = this.#endpoints.find(({ trouble }) => trouble !== undefined)?.trouble;
    if (cause !== undefined && !(cause instanceof StoreUnavailable)) throw cause;
    throw new StoreUnavailable(operation, this.config.endpoints.join(", "), "too few have answered yet", false, { cause });
  }

  #onStatus(endpoint: Endpoint, status: MemberStatus): void {
    if (this.#discovered.delete(endpoint)) this.#endpoints = [...this.#endpoints, endpoint];
    this.#cancelPatience ??= startTimeout(FIRST_PATIENCE_MS, () => {
      this.#isPatient = false;
      this.#lookAtMembers();
    }, backgroundClock);
    this.#lookAtMembers();
    if (this.#cluster === undefined) return;
    if (status.clusterId !== this.#cluster) endpoint.healthy = false;
    else if (endpoint.healthy) {
      this.#onLeader(endpoint, status);
      this.#commits.observe(status, performance.now());
      if (this.#hungLeader.observe(status, performance.now())) this.#replaceLeader(status.memberId);
      this.#served?.abort();
      this.#served = undefined;
    }
  }

  /** This client may have no status of the hung leader, so the request goes to every failing member (3.22). */
  #replaceLeader(successorId: string): void {
    const failing = this.#endpoints.filter(({ healthy, status }) => !healthy && !isSetAside(status, this.#cluster));
    for (const endpoint of [...failing, ...this.#discovered]) endpoint.transferLeadership(successorId);
  }

  #takeTls(tls: EtcdTls | undefined): void {
    this.#tls = tls;
    this.#validities = tls === undefined ? [] : validities(tls);
  }

  #lookAtMembers(): void {
    const cluster = storeCluster(this.#endpoints, this.#cluster, this.#isPatient);
    if (cluster === undefined) return;
    if (cluster !== this.#cluster) {
      this.#cluster = cluster;
      this.#term = 0;
      this.#leader = undefined;
      for (const each of this.#endpoints) if (each.status?.clusterId !== cluster) each.healthy = false;
      this.#clusterKnown.resolve();
    }
    const doubts = [...doubtsOf(this.#endpoints, cluster), ...expiryWarnings(this.#validities, Date.now())];
    for (const doubt of doubts) if (!this.#doubts.includes(doubt)) this.config.onDoubt(doubt);
    this.#doubts = doubts;
  }

  /** A copy that was on its way to the old leader is lost, and nobody says so: send the next one now. */
  #onLeader(endpoint: Endpoint, { term, isLeader }: MemberStatus): void {
    if (term > this.#term) {
      const first = this.#term === 0;
      this.#term = term;
      this.#leader = undefined;
      if (!first) {
        // The old leader may be lost, and still count as healthy.
        this.#preferred = endpoint;
        this.#newLeader.abort(new NewLeader());
        this.#newLeader = new AbortController();
      }
    }
    if (isLeader && term === this.#term) this.#leader = endpoint;
  }

  #after(endpoint: Endpoint): Endpoint {
    const at = this.#endpoints.indexOf(endpoint);
    const others = [...this.#endpoints.slice(at + 1), ...this.#endpoints.slice(0, at)].filter(({ status }) => status !== undefined && status.clusterId === this.#cluster);
    return others.find((each) => each.healthy) ?? others[0] ?? endpoint;
  }
}

interface Late<T> {
  readonly answered: (answer: T) => void;
  readonly failed: (error: StoreError) => void;
}

class NewLeader extends Error {
  constructor() {
    super("etcd has a new leader, which may not have heard of this request");
  }
}

function isUnavailable(error: StoreError): boolean {
  return error instanceof StoreUnavailable;
}

function mayLand(error: StoreError): boolean {
  return error instanceof StoreUnavailable && error.inDoubt;
}

/** The promise's outcome, if it comes in time. */
async function within<T>(promise: Promise<T>, ms: number): Promise<T> {
  const { promise: late, reject } = Promise.withResolvers<never>();
  const cancel = startTimeout(ms, () => reject(new Error(`no answer within ${ms} ms`)));
  try {
    return await Promise.race([promise, late]);
  } finally {
    cancel();
  }
}
