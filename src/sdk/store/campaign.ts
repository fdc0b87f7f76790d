/** Runs a framework as one of several instances, of which one is active at a time. */
import { clusterStoreLimits } from "../../core/model/bounds/store-limits.ts";
import { delay, onAbort } from "../../util/async/abort.ts";
import { systemRandom } from "../../util/async/system-random.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { InstanceStatus } from "../../wire/gen/mesarch/v1/store.ts";
import { numberOf, objectOf, optionsOf, stringOf } from "../arguments.ts";
import { parseHttpMasters, parseMasters } from "../discovery/masters.ts";
import { FrameworkFailedOverError, FrameworkRemovedError } from "../errors.ts";
import type { SchedulerConnection } from "../scheduler/connection.ts";
import { newConnection, type SchedulerOptions, SchedulerSession } from "../scheduler/scheduler.ts";
import { grpcTransport } from "../transport/own-credentials.ts";
import type { Outside, Transport } from "../transport/transport.ts";
import { RemoteStore } from "./remote-store.ts";
import type { Term } from "./term.ts";
import { systemClock } from "../../util/async/clock.ts";
import * as keys from "../option-keys.ts";
import { checkOptions } from "../unknown-options.ts";
import { assert } from "../../util/base/assert.ts";

/** The framework's `failoverTimeoutSeconds` defaults to a week here. Its `id` is needed only to take over an existing framework. */
export interface CampaignOptions extends Omit<SchedulerOptions, "connectTimeoutMs" | "authorization"> {
  /** Published to the standbys while this instance is active, such as the URL of its API. Default: empty. */
  readonly address?: string | undefined;
  /** A standby takes over when this instance has been silent for this long, in milliseconds: 1,000 to 600,000. Default 4,000. */
  readonly takeoverAfterMs?: number | undefined;
  /**
   * The host that this instance runs on, exactly as the agent there advertises it. If that host loses power or its network, a standby
   * takes over without waiting for `takeoverAfterMs`. Default: none.
   */
  readonly host?: string | undefined;
  /** Called when this instance becomes a standby, and when it learns of another active instance. */
  readonly onStandby?: ((activeAddress: string) => void) | undefined;
}

const DEFAULT_TAKEOVER_MS = 4_000;
const DEFAULT_FAILOVER_TIMEOUT_SECONDS = 7 * 24 * 3600;
/** After a term, the instance waits this long, so that a standby goes first and a program that fails in every term does not spin. */
const REQUEUE_MS = 250;
/** Unanswered calls delay a handover by at most this much. A busy framework always has some. */
const DRAIN_MS = 100;

/**
 * Joins the instances of a framework that have the same principal and name. The loop waits as a standby, and its body runs
 * for each term in which this instance is the active one.
 *
 *     for await (const term of campaign({ masters, framework: { name: "web" } })) {
 *       try {
 *         await serve(term);
 *       } catch (error) {
 *         if (!term.signal.aborted) throw error;
 *       }
 *     }
 *
 * It waits for a leader indefinitely. The loop throws "unauthenticated" or "refused" if the masters do not accept the framework.
 */
export function campaign(options: CampaignOptions): Campaign {
  checkOptions("campaign", options, keys.CAMPAIGN);
  if (parseHttpMasters(optionsOf(options).masters) !== undefined) {
    throw new MesarchError("invalid", "stores and standby instances require gRPC, but the masters' addresses are HTTP URLs", {
      remedy: "Use host:port of the masters' gRPC port, which is 6050 by default.",
    });
  }
  return new Campaign(options, { transport: grpcTransport(options), random: systemRandom });
}

/** Made by `campaign`, for one loop. When the body of the loop returns, the term ends and the instance becomes a standby again. */
export class Campaign implements AsyncIterable<Term>, AsyncDisposable {
  readonly #options: CampaignOptions;
  readonly #outside: Outside;
  readonly #address: string;
  readonly #host: string | undefined;
  readonly #takeoverAfterMs: number;
  readonly #stopped = new AbortController();
  readonly #stopListening: () => void;
  #terms: AsyncGenerator<Term, void> | undefined;
  #connection: SchedulerConnection | undefined;
  #session: SchedulerSession | undefined;
  #closed: Promise<void> | undefined;
  /** The latest response of a master in the current round. */
  #status: InstanceStatus | undefined;
  /** The cluster clock in that response, minus the monotonic clock at its arrival. */
  #clockOffset: number | undefined;
  /** Proposed in later rounds, so that the running tasks are found again after etcd was lost. */
  #frameworkId: string | undefined;
  #knownMasters: readonly string[] = [];

  /** @internal The transport ends with the campaign. */
  constructor(options: CampaignOptions, outside: Outside) {
    const { minTakeoverMs, maxTakeoverMs } = clusterStoreLimits;
    parseMasters(options.masters);
    stringOf("framework.name", objectOf("framework", options.framework).name);
    this.#options = options;
    this.#outside = outside;
    this.#address = stringOf("address", options.address ?? "");
    this.#host = stringOf("host", options.host ?? "") || undefined;
    this.#takeoverAfterMs = Math.ceil(numberOf("takeoverAfterMs", options.takeoverAfterMs ?? DEFAULT_TAKEOVER_MS));
    if (this.#takeoverAfterMs < minTakeoverMs || this.#takeoverAfterMs > maxTakeoverMs) {
      throw new MesarchError("invalid", `takeoverAfterMs must be between ${minTakeoverMs} and ${maxTakeoverMs}`);
    }
    this.#stopListening = onAbort(options.signal, () => void this.close());
  }

  /**
   * The address that the active instance published, which may be this one. It is undefined until a leader has answered, and between
   * terms. The instance may have failed since.
   */
  get activeAddress(): string | undefined {
    return this.#status?.activeAddress;
  }

  /** Whether this instance has a stream to the leading master, as the active instance or as a standby. */
  get isConnected(): boolean {
    return this.#connection?.isInstanceConnected === true;
  }

  [Symbol.asyncIterator](): AsyncIterator<Term> {
    return (this.#terms ??= this.#run());
  }

  /** Ends the term, if any, and the loop. A standby takes over immediately, and the tasks keep running. The `signal` does the same. */
  close(): Promise<void> {
    return (this.#closed ??= this.#close());
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #close(): Promise<void> {
    this.#stopped.abort();
    await this.#session?.close({ timeoutMs: DRAIN_MS });
    this.#stopListening();
    this.#outside.transport[Symbol.dispose]();
  }

  async *#run(): AsyncGenerator<Term, void> {
    const { signal } = this.#stopped;
    try {
      while (!signal.aborted) {
        const connection = (this.#connection = this.#connect());
        const session = (this.#session = new SchedulerSession(connection, { ...this.#options, signal: undefined }));
        const term = await this.#awaitTerm(connection, session);
        if (term !== undefined) yield term;
        this.#knownMasters = connection.masters;
        await session.close({ timeoutMs: DRAIN_MS });
        await delay(REQUEUE_MS, signal, this.#options.clock).catch(() => {});
      }
    } finally {
      await this.close();
    }
  }

  /** Each round has a connection and an instance id of its own, so that nothing of an ended term can be sent in the next. */
  #connect(): SchedulerConnection {
    const { framework } = this.#options;
    const { transport, random } = this.#outside;
    const failoverTimeoutSeconds = framework.failoverTimeoutSeconds ?? DEFAULT_FAILOVER_TIMEOUT_SECONDS;
    const connection = newConnection(
      { ...this.#options, framework: { ...framework, failoverTimeoutSeconds, id: this.#frameworkId ?? framework.id } },
      { transport: borrowed(transport), random },
      {
        id: random.hex(16),
        address: this.#address,
        host: this.#host,
        takeoverAfterMs: this.#takeoverAfterMs,
        wasAdmitted: this.#frameworkId !== undefined,
        knownMasters: this.#knownMasters,
        onStatus: (status) => this.#received(status),
      },
    );
    onAbort(connection.signal, () => (this.#status = undefined));
    return connection;
  }

  #received(status: InstanceStatus): void {
    const isNews = status.activeAddress !== this.#status?.activeAddress;
    this.#status = status;
    this.#clockOffset = status.clusterClockMs === undefined ? undefined : status.clusterClockMs - this.#now();
    this.#frameworkId = status.frameworkId;
    if (status.term === undefined && isNews) this.#options.onStandby?.(status.activeAddress);
  }

  #now(): number {
    return (this.#options.clock ?? systemClock).now();
  }

  /** Returns undefined if the campaign was closed, or the term ended before it could be used. */
  async #awaitTerm(connection: SchedulerConnection, session: SchedulerSession): Promise<Term | undefined> {
    try {
      await connection.firstSubscription;
    } catch (error) {
      if (this.#stopped.signal.aborted || error instanceof FrameworkFailedOverError || error instanceof FrameworkRemovedError) return undefined;
      throw error;
    }
    if (connection.signal.aborted || this.#stopped.signal.aborted) return undefined;
    const { term, usage } = this.#status ?? {};
    assert(term !== undefined && usage !== undefined, "the leader subscribes an instance only for a term");
    const store = new RemoteStore((call) => connection.callStore(call), usage);
    const clusterClockMs = (): number | undefined => (this.#clockOffset === undefined ? undefined : this.#clockOffset + this.#now());
    return { number: term.number, generation: term.generation, session, store, clusterClockMs, signal: connection.signal };
  }
}

/** A connection disposes of its transport when it ends, but the next round needs it. */
function borrowed(transport: Transport): Transport {
  return {
    subscribe: (address, subscribe, handlers) => transport.subscribe(address, subscribe, handlers),
    watch: (address, handlers) => transport.watch(address, handlers),
    [Symbol.dispose]: () => {},
  };
}
