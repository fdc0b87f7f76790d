/**
 * Knows who leads. A stream stays open to every master, so that a client acts on the very message by which a new leader
 * announces itself. A view of an older epoch never overrides a newer one, whoever says it.
 */
import type { ChannelCredentials } from "@grpc/grpc-js";
import { onAbort } from "../../util/async/abort.ts";
import { systemClock, type Clock } from "../../util/async/clock.ts";
import { systemRandom } from "../../util/async/system-random.ts";
import { compareEpochs, epochText, NO_EPOCH, type Epoch } from "../../util/base/epoch.ts";
import { OTHER_CA_CAUSE, OTHER_CA_REMEDY } from "../../util/base/connection-errors.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { Random } from "../../util/base/random.ts";
import { parseHostPort } from "../../core/model/network/host-port.ts";
import type { LeaderView } from "../../wire/gen/mesarch/v1/cluster.ts";
import { objectOf } from "../arguments.ts";
import { Channels } from "../transport/channels.ts";
import { GrpcTransport } from "../transport/grpc-transport.ts";
import { parseMasters } from "./masters.ts";
import { MastersMemory } from "./memory.ts";
import { connectBackoff } from "../transport/connect-backoff.ts";
import type { Outside, Transport } from "../transport/transport.ts";
import * as keys from "../option-keys.ts";
import { checkOptions } from "../unknown-options.ts";

/** One leadership, as seen from outside. */
export interface Leader {
  /** Name of the master. */
  readonly name: string;
  /** host:port of its gRPC door. */
  readonly address: string;
  readonly epoch: Epoch;
}

export interface LeaderTrackerOptions {
  /** Comma list or array of `host:port`; the port is 6050 unless named. Those a leader names are added. */
  readonly masters: string | readonly string[];
  /** Default: plain TCP. */
  readonly credentials?: ChannelCredentials | undefined;
  /** A file of its own, where masters that are learned of are kept for the next start. Default: none. Its directory has to exist. */
  readonly mastersFile?: string | undefined;
  readonly clock?: Clock;
  /** Called when no leader was found for a second, with what each master says, and again when that changes. */
  readonly onNoLeader?: ((said: string) => void) | undefined;
}

/** How often it is looked whether there is a leader; twice without one is too long. */
const LOOK_MS = 500;
/** Addresses taken from what masters say, beyond those given. */
const MAX_LEARNED = 16;
const CHECK_CONNECTION = "Check that the addresses are correct, and that your login is for this cluster: mesarch login --masters HOST sets both.";
const RUN_DOCTOR = "To check the masters and etcd, run mesarch doctor on a master's host.";
const START_HOSTS = "A leader needs a majority of the masters' hosts. Start those that are down, or see docs/recover/cluster-state.md if they are lost for good.";

export class LeaderTracker implements Disposable {
  readonly #transport: Transport;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #given: readonly string[];
  readonly #watches = new Map<string, MasterWatch>();
  readonly #memory: MastersMemory | undefined;
  /** Masters of an earlier life that have not said yet to which cluster they belong now. */
  readonly #unproven = new Set<string>();
  readonly #listeners = new Set<(leader: Leader) => void>();
  /** Those who wait for a leader only as long as somebody may tell. */
  readonly #impatient = new Set<(refusal: MesarchError) => void>();
  readonly #stateListeners = new Set<(address: string) => void>();
  #leader: Leader | undefined;
  /** The leader said so itself; hearsay may name an address that cannot be reached from here. */
  #firstHand = false;
  #highest: Epoch = NO_EPOCH;
  #clusterId = "";
  /** Why nobody is going to lead, by the last word of any master. */
  #obstacle = "";
  #cancelLook = (): void => {};

  /** @internal `outside`: for who has a transport already, which ends with the tracker, and for the simulation. */
  constructor(options: LeaderTrackerOptions, outside: Partial<Outside> = {}) {
    // The clients that have a transport pass all of their own options.
    if (outside.transport === undefined) checkOptions("LeaderTracker", options, keys.LEADER_TRACKER);
    const addresses = parseMasters(objectOf("options", options).masters);
    this.#clock = options.clock ?? systemClock;
    this.#given = addresses;
    this.#memory = options.mastersFile === undefined ? undefined : new MastersMemory(options.mastersFile, addresses);
    this.#transport = outside.transport ?? new GrpcTransport(new Channels(options.credentials));
    this.#random = outside.random ?? systemRandom;
    for (const address of addresses) this.#watch(address);
    if (options.onNoLeader !== undefined) this.#lookOut(options.onNoLeader);
  }

  /** The leader, as far as known now. It may be gone already: only a call tells. */
  get leader(): Leader | undefined {
    return this.#leader;
  }

  /** Random id of the cluster, fixed by the first master that answers; empty before. */
  get clusterId(): string {
    return this.#clusterId;
  }

  /** Every master address known, given ones first. */
  get addresses(): readonly string[] {
    return [...this.#watches.keys()].filter((address) => !this.#unproven.has(address));
  }

  /** @internal The masters to which this client has a working stream. */
  get connectedAddresses(): readonly string[] {
    return this.addresses.filter((address) => this.#watches.get(address)!.isConnected);
  }

  /** @internal No master is connected, and at least one has a certificate of a CA that this client does not trust. */
  get isLockedOut(): boolean {
    const watches = [...this.#watches.values()];
    return watches.some((watch) => watch.hasOtherCa) && !watches.some((watch) => watch.isConnected);
  }

  /** Calls `listener` for each new leader; returns what ends that. */
  onLeader(listener: (leader: Leader) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /**
   * Resolves with the leader, at once if it is known already and newer than `after`. Rejects with the signal's reason, or,
   * unless it `isPatient`, when all masters that were given refuse to talk to this client.
   */
  async next(after: Epoch = NO_EPOCH, signal?: AbortSignal, isPatient = true): Promise<Leader> {
    signal?.throwIfAborted();
    if (this.#leader !== undefined && compareEpochs(this.#leader.epoch, after) > 0) return this.#leader;
    const { promise, resolve, reject } = Promise.withResolvers<Leader>();
    const stop = this.onLeader((leader) => compareEpochs(leader.epoch, after) > 0 && resolve(leader));
    const stopListening = onAbort(signal, () => reject(signal!.reason));
    if (!isPatient) this.#impatient.add(reject);
    this.#tellRefusal();
    try {
      return await promise;
    } finally {
      this.#impatient.delete(reject);
      stop();
      stopListening();
    }
  }

  /** Resolves after `ms`, or sooner when a leader newer than `epoch` appears. Rejects with the signal's reason. */
  async pause(ms: number, epoch: Epoch, signal?: AbortSignal): Promise<void> {
    const limit = new AbortController();
    const stopListening = onAbort(signal, () => limit.abort(signal!.reason));
    const cancel = this.#clock.after(ms, () => limit.abort());
    try {
      await this.next(epoch, limit.signal);
    } catch {
      signal?.throwIfAborted();
    } finally {
      cancel();
      stopListening();
    }
  }

  /**
   * @internal Resolves once `isUsable` holds. That is checked now, and after each item or failure of this master's stream.
   * Resolves immediately if this master is not watched. Rejects with the signal's reason.
   */
  async untilUsable(address: string, isUsable: () => boolean, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    if (!this.#watches.has(address)) return;
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const check = (changed: string): void => {
      if (changed === address && isUsable()) resolve();
    };
    const stopListening = onAbort(signal, () => reject(signal.reason));
    this.#stateListeners.add(check);
    check(address);
    try {
      await promise;
    } finally {
      this.#stateListeners.delete(check);
      stopListening();
    }
  }

  /** Watches one more master, named by another one. Does nothing for known and too many addresses, and for what is none. */
  learn(address: string): void {
    if (parseHostPort(address) === undefined || this.#watches.has(address) || this.#watches.size >= this.#given.length + MAX_LEARNED) return;
    this.#watch(address);
  }

  /** Like `noLeader`, but undefined while a leader is known and some master is connected. */
  outage(waitedMs: number): MesarchError | undefined {
    const isConnected = [...this.#watches.values()].some((watch) => watch.isConnected);
    return this.#leader !== undefined && isConnected && this.#obstacle === "" ? undefined : this.noLeader(waitedMs);
  }

  /** What each master says, for the error of a call that found no leader. */
  noLeader(waitedMs: number): MesarchError {
    if (this.#refusal !== undefined) return this.#refusal;
    if (this.isLockedOut) return new MesarchError("no_leader", `${OTHER_CA_CAUSE}: ${this.#views}`, { remedy: OTHER_CA_REMEDY });
    if (this.#obstacle !== "") return new MesarchError("no_leader", `no master leads: ${this.#obstacle}`, { remedy: RUN_DOCTOR });
    return new MesarchError("no_leader", `no leader answered within ${Math.round(waitedMs)} ms: ${this.#views}`, {
      remedy: `${CHECK_CONNECTION} ${START_HOSTS} ${RUN_DOCTOR}`,
    });
  }

  [Symbol.dispose](): void {
    this.#cancelLook();
    for (const watch of this.#watches.values()) watch[Symbol.dispose]();
    this.#listeners.clear();
    this.#transport[Symbol.dispose]();
  }

  /** Of all masters that were given; undefined as long as one may still tell. */
  get #refusal(): MesarchError | undefined {
    const refusals = this.#given.map((address) => this.#watches.get(address)?.refusal);
    return refusals.includes(undefined) ? undefined : refusals[0];
  }

  #tellRefusal(): void {
    const refusal = this.#refusal;
    if (refusal !== undefined) for (const reject of this.#impatient) reject(refusal);
  }

  /** What each master says. */
  get #views(): string {
    return [...this.#watches.values()].map((watch) => `${watch.address} ${watch.state}`).join("; ");
  }

  /** `told`: last; undefined while there was a leader at the last look. */
  #lookOut(tell: (said: string) => void, told?: string): void {
    this.#cancelLook = this.#clock.after(LOOK_MS, () => {
      if (this.#leader !== undefined) return this.#lookOut(tell);
      const said = told === undefined ? "" : this.#obstacle || this.#views;
      if (said !== "" && said !== told) tell(said);
      this.#lookOut(tell, said);
    });
  }

  #watch(address: string): void {
    const watch = new MasterWatch({
      address,
      transport: this.#transport,
      clock: this.#clock,
      random: this.#random,
      see: (view) => this.#see(address, view),
      onState: () => {
        this.#tellRefusal();
        this.#recall();
        for (const listener of this.#stateListeners) listener(address);
      },
    });
    this.#watches.set(address, watch);
  }

  /** Those given go first: masters of an earlier life are asked once each of these has failed, or knows no leader. */
  #recall(): void {
    const earlier = this.#memory?.earlier;
    if (earlier === undefined || this.#leader !== undefined || !this.#given.every((address) => this.#watches.get(address)?.isTried)) return;
    if (this.#clusterId !== "" && this.#clusterId !== earlier.clusterId) return;
    for (const address of earlier.masters) {
      if (!this.#watches.has(address)) this.#unproven.add(address);
      this.learn(address);
    }
  }

  #see(from: string, view: LeaderView): string {
    if (this.#unproven.has(from) && view.clusterId !== this.#memory?.earlier?.clusterId) return "now belongs to another cluster";
    this.#unproven.delete(from);
    if (this.#clusterId === "") this.#clusterId = view.clusterId;
    if (view.clusterId !== "" && view.clusterId !== this.#clusterId) {
      return `belongs to cluster ${view.clusterId}, not to ${this.#clusterId}`;
    }
    for (const { address } of view.masters) {
      this.#unproven.delete(address);
      this.learn(address);
    }
    this.#memory?.named(view.clusterId, view.masters.map(({ address }) => address));
    const { generation, revision } = view.epoch ?? NO_EPOCH;
    const epoch: Epoch = { generation, revision };
    const order = compareEpochs(epoch, this.#highest);
    // It led and has stepped down; its successor has not been heard yet.
    if (!view.leading && this.#leader?.name === view.master && order >= 0 && view.leader !== view.master) {
      this.#leader = undefined;
    }
    const address = view.leading ? from : view.leaderAddress;
    this.#obstacle = view.obstacle ?? "";
    if (view.leader === "" || address === "") return "answers, but knows no leader";
    // A leader that said so itself is believed over hearsay of the same epoch, and hearsay cannot revive one.
    if (order > 0 || (order === 0 && view.leading && !(this.#firstHand && this.#leader !== undefined))) {
      this.#highest = epoch;
      this.#firstHand = view.leading;
      this.#leader = { name: view.leader, address, epoch };
      if (!view.leading) this.learn(address);
      for (const listener of [...this.#listeners]) listener(this.#leader);
    }
    return view.leading ? `leads (epoch ${epochText(epoch)})` : `names ${address} (epoch ${epochText(epoch)})`;
  }
}

interface MasterWatchOptions extends Outside {
  readonly address: string;
  readonly clock: Clock;
  /** Returns what was heard, in words. */
  readonly see: (view: LeaderView) => string;
  /** After each word, and each failure. */
  readonly onState: () => void;
}

/** The stream to one master, opened again as long as it is wanted. */
class MasterWatch implements Disposable {
  /** For people: what was last heard. */
  state = "has not answered yet";
  /** It has answered, or failed to. */
  isTried = false;
  isConnected = false;
  hasOtherCa = false;
  /** Why the master does not talk to this client, if so. */
  refusal: MesarchError | undefined;
  readonly #options: MasterWatchOptions;
  #pauses: Generator<number, never, void>;
  #cancelStream: () => void = () => {};
  #cancelPause: (() => void) | undefined;
  #disposed = false;

  constructor(options: MasterWatchOptions) {
    this.#options = options;
    this.#pauses = connectBackoff(options.random);
    this.#open();
  }

  get address(): string {
    return this.#options.address;
  }

  [Symbol.dispose](): void {
    this.#disposed = true;
    this.#cancelPause?.();
    this.#cancelStream();
  }

  #open(): void {
    const { address, transport, clock, random, see } = this.#options;
    const tried = (state: string): void => {
      this.state = state;
      this.isTried = true;
      this.#options.onState();
    };
    this.#cancelStream = transport.watch(address, {
      onItem: (view) => {
        if (this.#disposed) return;
        this.#pauses = connectBackoff(random);
        this.refusal = undefined;
        this.isConnected = true;
        this.hasOtherCa = false;
        tried(see(view));
      },
      onEnd: ({ reason, broke, refusal, hasOtherCa = false }) => {
        if (this.#disposed) return;
        this.refusal = refusal;
        this.hasOtherCa = hasOtherCa;
        this.isConnected = false;
        tried(broke ? reason : this.state);
        this.#cancelPause = clock.after(this.#pauses.next().value, () => this.#open());
      },
    });
  }
}
