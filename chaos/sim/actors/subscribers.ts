/**
 * Subscribers to the leader's Mesos operator API: a long-lived one, and new ones whose snapshot must equal the state that the long-lived
 * one built from events (13.15). They run inside the leader's process, because only there can two streams be compared at the same point.
 */
import { ANONYMOUS } from "../../../src/core/model/access/caller.ts";
import type { Master } from "../../../src/master/master.ts";
import { type Event, Event_Type as EventType } from "../../../src/wire/gen/mesos/v1/master/master.ts";
import { MesosSubscriber } from "../../../test/support/mesos-subscriber.ts";
import { Chance } from "../world/chance.ts";
import type { SimCluster } from "../cluster.ts";
import type { SimProcess } from "../world/virtual-time.ts";

const EVERY_MS = 8_000;

/** Runs until the simulation ends. */
export function keepSubscribing(cluster: SimCluster): void {
  const { time, plan, write } = cluster;
  const chance = new Chance(plan.seed, "subscribers");
  let longLived: Subscriber | undefined;
  const compare = (newcomer: Subscriber): void => {
    if (longLived?.follows !== true || longLived.process !== newcomer.process) return;
    const [fromEvents, fromSnapshot] = [new Set(longLived.knows.known), new Set(newcomer.knows.known)];
    const [untold, outdated] = [[...fromSnapshot.difference(fromEvents)], [...fromEvents.difference(fromSnapshot)]];
    write({ actor: `operator/${newcomer.process.host}`, kind: "observe", op: "compared", value: { things: fromSnapshot.size, untold, outdated } });
  };
  const poll = (): void => {
    const { master, process } = cluster.leader ?? {};
    if (master?.leading === true && process?.runs === true) {
      if (longLived === undefined || longLived.isOver || longLived.process !== process) longLived = new Subscriber(master, process);
      else new Subscriber(master, process, compare);
    }
    time.after(chance.between(0.5, 1.5) * EVERY_MS, poll);
  };
  time.after(EVERY_MS, poll);
}

class Subscriber {
  /** The process of the master that it subscribes to. */
  readonly process: SimProcess;
  readonly knows = new MesosSubscriber();
  isOver = false;
  /** Whether it has its complete snapshot and receives all later events. */
  follows = false;

  /** If `done` is given, the subscriber calls it after the snapshot and then unsubscribes. */
  constructor({ mesosOperator }: Master, process: SimProcess, done?: (self: Subscriber) => void) {
    this.process = process;
    const { clock } = process;
    const unsubscribe = mesosOperator.subscribe(
      {
        send: (event) => this.#receive(event, done && (() => (done(this), unsubscribe()))),
        whenIdle: (callback) => void clock.after(0, callback),
        close: () => void (this.isOver = true),
        abort: () => void (this.isOver = true),
      },
      ANONYMOUS,
    );
  }

  #receive(event: Event, done: () => void = () => {}): void {
    this.knows.receive(event);
    if (event.type !== EventType.HEARTBEAT || this.follows) return;
    // Events that occurred during the snapshot arrive together with the heartbeat.
    this.process.clock.after(0, () => {
      if (this.isOver) return;
      this.follows = true;
      done();
    });
  }
}
