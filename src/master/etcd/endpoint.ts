import { randomUUID } from "node:crypto";
import type { Socket } from "node:net";
import { InterceptingCall, status as grpcStatus, type CallOptions, type Interceptor } from "@grpc/grpc-js";
import { noop } from "cockatiel";
import { Etcd3, type IOptions, type IResponseHeader } from "etcd3";
import { systemClock, untilTick } from "../../util/async/clock.ts";
import { channelOptions } from "../../wire/channel.ts";
import { acceptingIps } from "../../wire/grpc-internals.ts";
import { RoundTrips } from "../../core/model/network/distance.ts";
import { type StoreError, StoreUnavailable } from "../../core/interfaces/store-errors.ts";
import { wrapCredentials } from "./etcd3-internals.ts";
import { storeError } from "./faults.ts";
import type { EtcdConfig, EtcdTls } from "./options.ts";
import { MemberProgress } from "./progress.ts";
import { askStatus, type MemberStatus } from "./status.ts";
import { callTimeout } from "../../wire/call-timeout.ts";

/** How long an answer is listened for. Not shorter: when a call fails, etcd3 closes the connection under all others. */
export const ANSWER_MAX_MS = 3_000;

/** Missed pulses after which streams to a member are given up: one may be our own stall. */
const PULSES_MISSED_MAX = 2;

/** After pulses have failed for this long, the connection is replaced. TCP's backoff would keep it stalled for minutes after a repair. */
const RECONNECT_MS = 10_000;

/** Pulses right after some trouble, in milliseconds: to find the next etcd leader as soon as there is one. */
const HASTY_PULSE_MS = 50;
/** To a member that did not answer the last one: it has to start, and then takes part in an election, which takes longer. */
const HASTY_RETRY_MS = 200;
const HASTE_MS = 3_000;

/**
 * While etcd has a healthy leader, a healthy member is polled less often. A request that fails hastens all polls.
 *
 * | the member | periods between polls |
 * | --- | --- |
 * | has applied a few entries since its last poll, as in an idle cluster | 6 |
 * | gets no requests, and has no stream | 4 |
 * | is busy, so its database may fill up; or has applied nothing, so it may be stalled (3.22) | 1 |
 */
const RESTING_PULSE_FACTOR = 6;
const SPARE_PULSE_FACTOR = 4;
const MAX_RESTING_ENTRIES = 20;

export interface EndpointOwner {
  /** Receives the member's status after each good pulse. */
  onStatus(endpoint: Endpoint, status: MemberStatus): void;
  /** The member that leads etcd, if it is healthy. */
  healthyLeader(): Endpoint | undefined;
  /** The highest applied index among the healthy members of this cluster. */
  appliedIndexOf(clusterId: string): number;
}

/** A member without an etcd leader answers at once instead of leaving us waiting. */
const requireLeader: Interceptor = (options, nextCall) =>
  new InterceptingCall(nextCall(options), {
    start(metadata, listener, next) {
      metadata.set("hasleader", "true");
      next(metadata, listener);
    },
  });

/**
 * One etcd member: a client of its own, because etcd3 picks a host at random for each call, and a pulse that keeps the
 * connection warm and notices a member that is silent, apart from the others, or leading.
 */
export class Endpoint {
  readonly address: string;
  /** Its newest connection; streams may go on with the one before it. */
  etcd: Etcd3;
  #formerEtcd: Etcd3 | undefined;
  /** Takes requests, as of its last good pulse; false from a failure until the next one. */
  healthy = false;
  /** It responds, but has stopped applying what the other members apply (3.22). */
  isStalled = false;
  /** As of its last good pulse. */
  status: MemberStatus | undefined;
  /** When a pulse last found that it takes requests, or when this object was created, by `performance.now`. */
  servedAt: number = performance.now();
  /** How its last pulse failed, if it did. */
  trouble: StoreError | undefined;
  readonly roundTrips = new RoundTrips();
  readonly #pulseMs: number;
  readonly #onTrouble: EtcdConfig["onTrouble"];
  readonly #owner: EndpointOwner;
  readonly #progress = new MemberProgress();
  #timer: NodeJS.Timeout | undefined;
  #tls: EtcdTls | undefined;
  readonly #sockets = new Set<Socket>();
  /** Since when the pulses on the current connection have failed. */
  #failingSince: number | undefined;
  #missed = 0;
  #streams = 0;
  #hastyUntil = 0;
  #lost = new AbortController();
  #closed = false;

  constructor(address: string, config: EtcdConfig, owner: EndpointOwner) {
    this.address = address;
    this.#tls = config.tls;
    this.etcd = this.#open();
    this.#pulseMs = config.pulseMs;
    this.#onTrouble = config.onTrouble;
    this.#owner = owner;
    this.#schedule(0);
  }

  /** Aborts when the member is lost; streams hang on it. A new one after each loss. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** Counts a stream, until the returned function is called. */
  countStream(): () => void {
    this.#streams += 1;
    return () => void (this.#streams -= 1);
  }

  /** Something failed, here or elsewhere: look more often for a while. */
  hasten(): void {
    const now = performance.now();
    if (now >= this.#hastyUntil) this.#schedule(HASTY_PULSE_MS);
    this.#hastyUntil = now + HASTE_MS;
  }

  /** Options of one call that must be answered within `timeoutMs`. */
  unary(timeoutMs: number): CallOptions {
    return callTimeout(timeoutMs, requireLeader, this.#sameCluster);
  }

  /** Options of a stream that lives until it is cancelled. */
  streaming(): CallOptions {
    return { interceptors: [requireLeader, this.#sameCluster] };
  }

  /** Asks this member to hand etcd's leadership to another. It refuses unless it leads, and the next pulses show the outcome. */
  transferLeadership(memberId: string): void {
    this.etcd.maintenance.moveLeader({ targetID: memberId }, callTimeout(ANSWER_MAX_MS)).catch(() => {});
  }

  renewTls(tls: EtcdTls): void {
    this.#formerEtcd?.close();
    this.#formerEtcd = this.etcd;
    this.#tls = tls;
    this.etcd = this.#open();
  }

  close(): void {
    this.#closed = true;
    clearTimeout(this.#timer);
    this.#lost.abort();
    this.etcd.close();
    this.#formerEtcd?.close();
  }

  /** Who listens at this address may have changed since the last pulse: what another cluster answers is no answer. */
  readonly #sameCluster: Interceptor = (options, nextCall) => {
    const call = new InterceptingCall(nextCall(options), {
      start: (metadata, _listener, next) =>
        next(metadata, {
          onReceiveMessage: (message: { readonly header?: IResponseHeader } | null, pass: (message: unknown) => void) => {
            const cluster = message?.header?.cluster_id;
            const isForeign = cluster !== undefined && cluster !== this.status?.clusterId;
            if (isForeign) call.cancelWithStatus(grpcStatus.UNAVAILABLE, `the member belongs to another etcd cluster (${cluster}) than before`);
            pass(isForeign ? null : message); // none: without a word the end would not be passed on either
          },
        }),
    });
    return call;
  };

  #schedule(afterMs: number): void {
    if (this.#closed) return;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => void this.#pulse(), afterMs).unref();
  }

  async #pulse(): Promise<void> {
    const startedAt = performance.now();
    const idleBefore = performance.nodeTiming.idleTime;
    const appliedBefore = this.status?.appliedIndex ?? 0;
    const overdue = setInterval(() => this.#missedOne(), this.#pulseMs).unref();
    try {
      const status = await askStatus(this.etcd, callTimeout(ANSWER_MAX_MS));
      if (this.#closed) return;
      this.roundTrips.add(performance.now() - startedAt, performance.nodeTiming.idleTime - idleBefore);
      this.#missed = 0;
      this.#failingSince = undefined;
      this.#checkProgress(status);
      this.healthy = status.serves && !this.isStalled;
      if (this.healthy) this.servedAt = performance.now();
      this.status = status;
      this.trouble = undefined;
      // To requests it says nothing for as long as it has never known one.
      if (!status.serves && !status.isLearner) this.#onTrouble(new StoreUnavailable("status", this.address, "no leader", false));
      this.#owner.onStatus(this, status);
    } catch (cause) {
      this.#missedOne();
      this.isStalled = false;
      this.trouble = storeError("status", this.address, cause);
      if (!this.#closed && this.trouble instanceof StoreUnavailable) this.#onTrouble(this.trouble);
      this.#failingSince ??= startedAt;
      if (!this.#closed && performance.now() - this.#failingSince >= RECONNECT_MS) this.#reconnect();
    } finally {
      clearInterval(overdue);
    }
    const hastyMs = this.trouble === undefined ? HASTY_PULSE_MS : HASTY_RETRY_MS;
    const periodMs = this.#pulseMs * this.#pulseFactor((this.status?.appliedIndex ?? 0) - appliedBefore);
    this.#schedule(performance.now() < this.#hastyUntil ? Math.min(hastyMs, this.#pulseMs) : untilTick(systemClock, periodMs));
  }

  #pulseFactor(appliedEntries: number): number {
    const leader = this.#owner.healthyLeader();
    if (!this.healthy || leader === undefined) return 1;
    if (appliedEntries > 0 && appliedEntries <= MAX_RESTING_ENTRIES) return RESTING_PULSE_FACTOR;
    return this.#streams === 0 && leader !== this ? SPARE_PULSE_FACTOR : 1;
  }

  #open(): Etcd3 {
    return openEtcd(this.address, this.#tls, (socket) => this.#sockets.add(socket.once("close", () => this.#sockets.delete(socket))));
  }

  /** Closing a client leaves a socket open if its handshake hangs. */
  #reconnect(): void {
    this.#failingSince = undefined;
    this.#endStreams();
    this.etcd.close();
    for (const socket of this.#sockets) socket.destroy();
    this.etcd = this.#open();
  }

  #checkProgress({ serves, appliedIndex, clusterId }: MemberStatus): void {
    const wasStalled = this.isStalled;
    const standsStill = this.#progress.observe(appliedIndex, this.#owner.appliedIndexOf(clusterId), performance.now());
    this.isStalled = serves && standsStill;
    if (this.isStalled && !wasStalled) this.#endStreams();
  }

  #missedOne(): void {
    this.healthy = false;
    this.#missed += 1;
    if (this.#missed === PULSES_MISSED_MAX) this.#endStreams();
  }

  #endStreams(): void {
    this.#lost.abort();
    this.#lost = new AbortController();
  }
}

/** Returns a client of one member. It connects when it is first used. */
export function openEtcd(address: string, tls: EtcdTls | undefined, onSocket?: (socket: Socket) => void): Etcd3 {
  const etcd = new Etcd3(clientOptions(address, tls));
  wrapCredentials(etcd, (credentials) => acceptingIps(credentials, onSocket));
  return etcd;
}

function clientOptions(address: string, tls: EtcdTls | undefined): IOptions {
  return {
    hosts: address,
    // etcd3 would repeat writes that were committed and go silent for seconds: repeating is ours.
    faultHandling: { global: noop, host: () => noop },
    ...(tls && {
      credentials: {
        rootCertificate: Buffer.from(tls.ca),
        ...(tls.key && tls.certificate && { privateKey: Buffer.from(tls.key), certChain: Buffer.from(tls.certificate) }),
      },
    }),
    // gRPC shares a connection between clients with equal options, so a new client would inherit a stalled one.
    grpcOptions: { ...channelOptions.store, "mesarch.client": randomUUID() },
  };
}
