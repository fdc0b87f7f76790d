/** Tells every watcher who leads: at once, on each change, and every few seconds. */
import type { Clock } from "../../util/async/clock.ts";
import { compareEpochs, NO_EPOCH } from "../../util/base/epoch.ts";
import type { Policy } from "../../core/authorization/policy.ts";
import type { Caller } from "../../core/model/access/caller.ts";
import type { LeaderView, MasterAddress } from "../../wire/gen/mesarch/v1/cluster.ts";
import type { LeaderHint } from "./leadership.ts";
import { admit } from "../permission.ts";

export interface LeaderViewSink {
  send(view: LeaderView): void;
}

/** A watcher that hears nothing for several of these may conclude that this master is gone. */
const REPEAT_MS = 5_000;

export class LeaderViews {
  readonly #sinks = new Set<LeaderViewSink>();
  /** Parts of this process. */
  readonly #own = new Set<LeaderViewSink>();
  readonly #master: string;
  #view: LeaderView;
  #leader: LeaderHint | undefined;
  /** Without a store nobody can tell what the registry needs. */
  readonly #obstacles = { store: "", registry: "" };
  readonly #cancel: { current: () => void };
  readonly #policy: Policy;

  constructor(master: string, clock: Clock, policy: Policy = {}) {
    this.#policy = policy;
    this.#master = master;
    this.#view = { clusterId: "", master, leading: false, leader: "", leaderAddress: "", epoch: undefined, masters: [] };
    const cancel = { current: () => {} };
    const repeat = (): void => {
      cancel.current = clock.after(REPEAT_MS, repeat);
      this.#tell();
    };
    cancel.current = clock.after(REPEAT_MS, repeat);
    this.#cancel = cancel;
  }

  get view(): LeaderView {
    return this.#view;
  }

  /** Who leads, this master or another; undefined while none is known to. */
  get leader(): LeaderHint | undefined {
    return this.#leader;
  }

  get obstacles(): { readonly store: string; readonly registry: string } {
    return this.#obstacles;
  }

  /** Throws if the caller may not watch, or may not do `action` to the leader. */
  admit(caller: Caller, action: "watchLeader" | "stepDown" | "drill" = "watchLeader"): void {
    admit(this.#policy, caller, action);
  }

  /** Returns what ends the watch. */
  watch(sink: LeaderViewSink): () => void {
    this.#sinks.add(sink);
    sink.send(this.#view);
    return () => void this.#sinks.delete(sink);
  }

  /** As `watch`, for a part of this process: it does not count as a client. */
  follow(sink: LeaderViewSink): void {
    this.#own.add(sink);
    sink.send(this.#view);
  }

  /** The present view, with the request to renew a certificate at this master (1.10). The address is empty while it is not a candidate. */
  withRenewalRequest(): LeaderView {
    return { ...this.#view, renewAt: this.#view.masters.find(({ name }) => name === this.#master)?.address ?? "" };
  }

  /** Clients that watch. */
  get watching(): number {
    return this.#sinks.size;
  }

  clusterIs(clusterId: string): void {
    this.#view = { ...this.#view, clusterId };
  }

  /** Told with what changes next, or is repeated. */
  mastersAre(masters: readonly MasterAddress[]): void {
    this.#view = { ...this.#view, masters: [...masters] };
  }

  /** Why nobody is going to lead; empty: nothing of that kind is in the way. */
  obstacleIs(reason: string, kind: "store" | "registry" = "registry"): void {
    this.#obstacles[kind] = reason;
    const obstacle = this.#obstacles.registry || this.#obstacles.store || undefined;
    if (this.#view.obstacle === obstacle) return;
    this.#view = { ...this.#view, obstacle };
    this.#tell();
  }

  leaderIs(leader: LeaderHint | undefined): void {
    this.#leader = leader;
    const epoch = leader?.epoch;
    const known = this.#view.epoch ?? NO_EPOCH;
    if (leader !== undefined && leader.master === this.#view.leader && compareEpochs(leader.epoch, known) === 0) return;
    this.#view = {
      ...this.#view,
      leading: leader?.master === this.#master,
      leader: leader?.master ?? "",
      leaderAddress: leader?.address ?? "",
      // The epoch of a leader that is gone stays, so that watchers can tell the next one is newer.
      epoch: epoch === undefined ? this.#view.epoch : { ...epoch },
    };
    this.#tell();
  }

  close(): void {
    this.#cancel.current();
    this.#sinks.clear();
    this.#own.clear();
  }

  #tell(): void {
    for (const sink of this.#own) sink.send(this.#view);
    for (const sink of this.#sinks) sink.send(this.#view);
  }
}
