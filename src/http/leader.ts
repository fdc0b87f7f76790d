/** What only the leader can answer: waited for while nobody leads, and sent on by masters that do not (10.6; Mesos 1.5). */
import type { LeaderViews } from "../api/leader-views.ts";
import { type Clock, systemClock } from "../async/clock.ts";
import { compareEpochs, NO_EPOCH } from "../base/epoch.ts";
import { httpText } from "../model/host-port.ts";
import { limits } from "../model/limits.ts";
import type { LeaderView } from "../wire/gen/mesarch/v1/cluster.ts";
import type { Exchange } from "./exchange.ts";
import { Refusal } from "./refusal.ts";
import type { Relay } from "./relay.ts";
import { type Consumer, Shares } from "../base/shares.ts";

/** What a leader has passed on through this master ends so long after the next one leads. */
const FAREWELL_MS = 2_000;

export class ForLeader {
  readonly #relay: Relay | undefined;
  readonly #clock: Clock;
  /** Requests that wait for a leader. */
  readonly #waiting = new Shares(limits.heldCalls);

  /** Without a relay, clients are told where the leader is. */
  constructor(relay: Relay | undefined, clock: Clock = systemClock) {
    this.#relay = relay;
    this.#clock = clock;
  }

  /** Whether this master leads, once any is known to. */
  async isHere(views: LeaderViews, consumer: Consumer): Promise<boolean> {
    if (views.leader === undefined && this.#waiting.tryAcquire(consumer)) {
      await this.#appears(views);
      this.#waiting.release(consumer);
    }
    return views.view.leading;
  }

  /** Answers what this master cannot, or no longer. */
  async answer(exchange: Exchange, views: LeaderViews): Promise<void> {
    if (views.view.leading) throw new Refusal(503, "The master cannot take this now; try again");
    const { leader } = views;
    if (leader?.http === undefined || this.#relay?.takes(exchange) !== true) throw redirect(views, exchange.target.text);
    const end = await this.#relay.pass(exchange, leader.http);
    // One that hangs ends nothing. The others get to say what they still have to.
    const isFollowed = ({ epoch }: LeaderView): boolean => compareEpochs(epoch ?? NO_EPOCH, leader.epoch) > 0;
    exchange.onEnd(views.watch({ send: (view) => isFollowed(view) && this.#clock.after(FAREWELL_MS, end) }));
  }

  #appears(views: LeaderViews): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = this.#clock.after(limits.heldCallMs, resolve);
    const stop = views.watch({ send: ({ leader }) => leader !== "" && resolve() });
    return promise.finally(() => (cancel(), stop()));
  }
}

/** `target`: path and query. Clients follow this as long as it names host and port, and no scheme. */
export function redirect({ leader }: LeaderViews, target: string): Refusal {
  if (leader === undefined) return new Refusal(503, "No leader elected");
  if (leader.http === undefined) return new Refusal(503, `The leader, master ${leader.master}, does not serve HTTP: start it with --http-port`);
  return new Refusal(307, "", { Location: `//${httpText(leader.http)}${target}` });
}
