/**
 * Clients of Mesos' operator API at whoever leads: one that stays, and newcomers, who must learn from their snapshot what
 * the other was told (13.15). They are in the leader's own process, as only there two streams are at the same point.
 */
import { ANONYMOUS } from "../../src/model/caller.ts";
import type { Master } from "../../src/master/master.ts";
import { type Event, Event_Type as EventType } from "../../src/wire/gen/mesos/v1/master/master.ts";
import { MesosSubscriber } from "../../test/support/mesos-subscriber.ts";
import { Chance } from "./chance.ts";
import type { SimCluster } from "./cluster.ts";
import type { SimProcess } from "./virtual-time.ts";

const EVERY_MS = 8_000;

/** Until the run ends. */
export function keepSubscribing(cluster: SimCluster): void {
  const { time, plan, write } = cluster;
  const chance = new Chance(plan.seed, "subscribers");
  let stays: Subscriber | undefined;
  const compare = (newcomer: Subscriber): void => {
    if (stays?.follows !== true || stays.process !== newcomer.process) return;
    const [told, learnt] = [new Set(stays.knows.known), new Set(newcomer.knows.known)];
    const [untold, outdated] = [[...learnt.difference(told)], [...told.difference(learnt)]];
    write({ actor: `operator/${newcomer.process.host}`, kind: "observe", op: "compared", value: { things: learnt.size, untold, outdated } });
  };
  const look = (): void => {
    const { master, process } = cluster.leader ?? {};
    if (master?.leading === true && process?.runs === true) {
      if (stays === undefined || stays.isOver || stays.process !== process) stays = new Subscriber(master, process);
      else new Subscriber(master, process, compare);
    }
    time.after(chance.between(0.5, 1.5) * EVERY_MS, look);
  };
  time.after(EVERY_MS, look);
}

class Subscriber {
  /** Of its master. */
  readonly process: SimProcess;
  readonly knows = new MesosSubscriber();
  isOver = false;
  /** It knows its snapshot, and hears all that follows. */
  follows = false;

  /** Leaves once `done` was called, if there is one. */
  constructor({ mesosOperator }: Master, process: SimProcess, done?: (self: Subscriber) => void) {
    this.process = process;
    const { clock } = process;
    const leave = mesosOperator.subscribe(
      {
        send: (event) => this.#hear(event, done && (() => (done(this), leave()))),
        whenIdle: (callback) => void clock.after(0, callback),
        close: () => void (this.isOver = true),
        abort: () => void (this.isOver = true),
      },
      ANONYMOUS,
    );
  }

  #hear(event: Event, done: () => void = () => {}): void {
    this.knows.hear(event);
    if (event.type !== EventType.HEARTBEAT || this.follows) return;
    // What was said during the snapshot comes with the heartbeat.
    this.process.clock.after(0, () => {
      if (this.isOver) return;
      this.follows = true;
      done();
    });
  }
}
