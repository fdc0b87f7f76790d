/** Handles requests that need the leader. They wait while there is no leader, and a standby relays or redirects them (10.6; Mesos 1.5). */
import type { LeaderViews } from "../master/leader-views.ts";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { compareEpochs, NO_EPOCH } from "../../util/base/epoch.ts";
import { httpText } from "../../core/model/network/host-port.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import type { LeaderView } from "../../wire/gen/mesarch/v1/cluster.ts";
import type { Exchange } from "./exchange.ts";
import { HttpError } from "./http-error.ts";
import type { Relay } from "./relay.ts";
import { type Consumer, Shares } from "../../util/base/shares.ts";
import { startTimeout } from "../../util/async/timeout.ts";

/** Responses relayed from a former leader are closed this long after the next leader is elected. */
const RELAY_GRACE_MS = 2_000;

export class LeaderGate {
  readonly #relay: Relay | undefined;
  readonly #clock: Clock;
  /** Requests that wait for a leader. */
  readonly #waiting = new Shares(limits.heldCalls);

  /** Without a relay, clients are redirected to the leader. */
  constructor(relay: Relay | undefined, clock: Clock = systemClock) {
    this.#relay = relay;
    this.#clock = clock;
  }

  /** Returns whether this master is the leader. If no leader is known, it first waits a limited time for one. */
  async isLeading(views: LeaderViews, consumer: Consumer): Promise<boolean> {
    if (views.leader === undefined && this.#waiting.tryAcquire(consumer)) {
      await this.#waitForLeader(views);
      this.#waiting.release(consumer);
    }
    return views.view.leading;
  }

  /** Handles a request that this master cannot serve, or can no longer serve. See `Relay.forward` for `fallback`. */
  async answer(exchange: Exchange, views: LeaderViews, fallback?: Buffer): Promise<void> {
    if (views.view.leading) throw new HttpError(503, "The master cannot handle this request now; try again");
    const { leader } = views;
    if (leader?.http === undefined || this.#relay?.tryReserve(exchange) !== true) throw redirect(views, exchange.target.text);
    const end = await this.#relay.forward(exchange, leader.http, fallback);
    // A hung leader never closes its responses. The grace period lets a healthy one send its remaining data.
    const isSuperseded = ({ epoch }: LeaderView): boolean => compareEpochs(epoch ?? NO_EPOCH, leader.epoch) > 0;
    exchange.onEnd(views.watch({ send: (view) => isSuperseded(view) && startTimeout(RELAY_GRACE_MS, end, this.#clock) }));
  }

  #waitForLeader(views: LeaderViews): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = startTimeout(limits.heldCallMs, resolve, this.#clock);
    const stop = views.watch({ send: ({ leader }) => leader !== "" && resolve() });
    return promise.finally(() => (cancel(), stop()));
  }
}

/** `target` is the path and query. Clients follow a location that has a host and a port but no scheme. */
export function redirect({ leader }: LeaderViews, target: string): HttpError {
  if (leader === undefined) return new HttpError(503, "No leader elected");
  if (leader.http === undefined) return new HttpError(503, `The leader, master ${leader.master}, does not serve HTTP: start it with --http-port`);
  return new HttpError(307, "", { Location: `//${httpText(leader.http)}${target}` });
}
