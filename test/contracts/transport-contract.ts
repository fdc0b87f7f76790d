import { setImmediate as turn } from "node:timers/promises";
import type { TestFn } from "ava";
import type { Ending, SchedulerStream, Transport } from "../../src/sdk/transport/transport.ts";
import type { Answer, EventSink } from "../../src/api/master/scheduler-sessions.ts";
import type { LeaderView } from "../../src/wire/gen/mesarch/v1/cluster.ts";
import { NumberedCall, type SchedulerItem } from "../../src/wire/gen/mesarch/v1/scheduler.ts";
import { Call, Call_Type, Event_Type } from "../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { Arrivals } from "../support/arrivals.ts";
import { Collector } from "../support/collector.ts";
import { eventually } from "../support/time/eventually.ts";

/** A scheduler's stream as the master has it. Calls and events are told apart by numbers. */
export interface SchedulerEnd {
  readonly heard: Arrivals<{ readonly number: number }>;
  /** Resolves when the other side has ended it, or it broke. */
  readonly ended: Promise<void>;
  /** Sends an event of that number, which may be long. */
  say(number: number, bytes?: number): void;
  close(): void;
}

/** What a master serves, as a script has it: the api behind every door. */
export class ScriptedApi {
  readonly streams = new Arrivals<SchedulerEnd>();
  /** Before a call is answered. */
  onCall = (): void => {};
  readonly #watchers = new Set<(view: LeaderView) => void>();
  #view: LeaderView = { clusterId: "c", master: "m1", leading: true, leader: "m1", leaderAddress: "m1:1", epoch: { generation: 1, revision: 1 }, masters: [] };

  get watchers(): number {
    return this.#watchers.size;
  }

  tell(revision: number): void {
    this.#view = { ...this.#view, epoch: { generation: 1, revision } };
    for (const send of this.#watchers) send(this.#view);
  }

  readonly #heard = new Map<string, SchedulerEnd["heard"]>();
  readonly #events = new Map<string, number>();

  readonly schedulers = {
    subscribe: ({ call }: { readonly call: Call }, _caller: unknown, sink: EventSink) => {
      const id = String(this.#heard.size);
      const heard: SchedulerEnd["heard"] = new Arrivals();
      const { promise: ended, resolve } = Promise.withResolvers<void>();
      this.#heard.set(id, heard);
      heard.push({ number: numberOf(call) });
      const say = (number: number, bytes = 0): void => {
        this.#events.set(id, this.schedulers.eventsOf(id) + 1);
        sink.event({ type: Event_Type.RESCIND, rescind: { offerId: { value: String(number).padEnd(bytes) } } });
      };
      this.streams.push({ heard, ended, say, close: () => sink.close() });
      return { id, closed: () => resolve() };
    },
    call: ({ call, subscription }: { readonly call: Call; readonly subscription: string }, _caller: unknown, _bytes: number, answer: (answer: Answer) => void) => {
      this.#heard.get(subscription)!.push({ number: numberOf(call) });
      this.onCall();
      answer({ kind: "status", code: 202, message: "", revision: 0, epoch: undefined, mark: undefined });
    },
    eventsOf: (subscription: string): number => this.#events.get(subscription) ?? 0,
    room: () => undefined,
  };

  readonly views = {
    admit: (): void => {},
    watch: ({ send }: { send(view: LeaderView): void }) => {
      this.#watchers.add(send);
      send(this.#view);
      return () => void this.#watchers.delete(send);
    },
  };
}

export interface ServingMaster {
  readonly address: string;
  readonly api: ScriptedApi;
  /** As SIGKILL: its streams break, and nobody listens. */
  kill(): void;
}

export interface TransportWorld extends AsyncDisposable {
  readonly transport: Transport;
  /** A master at that address, or at a free one. */
  serve(address?: string): Promise<ServingMaster>;
}

function encoded(number: number, type: Call_Type): Uint8Array {
  const frameworkId = { value: String(number) };
  const subscribe = type === Call_Type.SUBSCRIBE ? { frameworkInfo: { id: frameworkId, name: "f", user: "u" } } : undefined;
  return NumberedCall.encode({ number, call: Call.fromPartial({ type, frameworkId, subscribe }), traceparent: "" }).finish();
}
const call = (number: number): Uint8Array => encoded(number, Call_Type.REVIVE);
const numberOf = ({ frameworkId }: Call): number => Number(frameworkId?.value);

/**
 * What every `Transport` must do; `name` tells runs in one file apart. The tests are serial: together they make the turns of the
 * event loop so long that a TLS handshake can exceed the connection timeout on a busy machine.
 */
export function transportContract(test: TestFn, name: string, open: () => TransportWorld): void {
  function subscribe(transport: Transport, address: string, number = 0) {
    const said = new Collector<number>();
    const items = new Collector<string>();
    const { promise: ended, resolve } = Promise.withResolvers<Ending>();
    const onItem = ({ item }: SchedulerItem): void => {
      if (item?.$case === "event") said.add(Number(item.value.rescind?.offerId?.value));
      items.add(item?.$case ?? "");
    };
    const stream: SchedulerStream = transport.subscribe(address, encoded(number, Call_Type.SUBSCRIBE), { onItem, onEnd: resolve });
    return { stream, said, items, ended };
  }

  function watch(transport: Transport, address: string) {
    const revisions = new Collector<number>();
    const { promise: ended, resolve } = Promise.withResolvers<Ending>();
    const stop = transport.watch(address, { onItem: ({ epoch }) => revisions.add(epoch?.revision ?? 0), onEnd: resolve });
    return { revisions, ended, stop };
  }

  test.serial(`${name}: what is said on a scheduler's stream arrives in order, both ways, SUBSCRIBE first`, async (t) => {
    await using world = open();
    const { api, address } = await world.serve();
    const { stream, said } = subscribe(world.transport, address);
    const far = await api.streams.next();
    const numbers = Array.from({ length: 300 }, (_, i) => i + 1);
    await far.heard.next();
    t.true(stream.isConnected);
    for (const number of numbers) stream.send(call(number)), far.say(number);
    await far.heard.next(({ number }) => number === 300);
    await said.until("all events", ({ length }) => length === 300);
    t.deepEqual(far.heard.all.map(({ number }) => number), [0, ...numbers]);
    t.deepEqual(said.items, numbers);
  });

  test.serial(`${name}: no answer overtakes the events that were told before it`, async (t) => {
    await using world = open();
    const { api, address } = await world.serve();
    const { stream, items } = subscribe(world.transport, address);
    const far = await api.streams.next();
    // A subscription begins with its first event.
    far.say(1);
    api.onCall = () => far.say(2, 2_000_000);
    stream.send(call(1));
    await items.until("the answer", (all) => all.includes("reply"));
    t.deepEqual(items.items, ["event", "event", "reply"]);
  });

  test.serial(`${name}: a stream that the master ends is not broken, and ends after what was said on it`, async (t) => {
    await using world = open();
    const { api, address } = await world.serve();
    const { said, ended, stream } = subscribe(world.transport, address);
    const far = await api.streams.next();
    far.say(1);
    far.close();
    t.false((await ended).broke);
    t.deepEqual(said.items, [1]);
    t.notThrows(() => stream.send(call(1)));
  });

  test.serial(`${name}: a stream that is cancelled ends at the master; others of its connection go on`, async (t) => {
    await using world = open();
    const { api, address } = await world.serve();
    const left = subscribe(world.transport, address, 1);
    const far = await api.streams.next();
    const other = subscribe(world.transport, address, 2);
    const otherFar = await api.streams.next();
    left.stream.cancel();
    await far.ended;
    otherFar.say(3);
    await other.said.until("an event on the other", ({ length }) => length === 1);
    t.deepEqual(left.said.items, []);
  });

  test.serial(`${name}: of streams that are opened one after the other none overtakes`, async (t) => {
    await using world = open();
    const { api, address } = await world.serve();
    const numbers = Array.from({ length: 30 }, (_, i) => i);
    for (const number of numbers) subscribe(world.transport, address, number);
    const arrived: number[] = [];
    for (const _ of numbers) arrived.push((await (await api.streams.next()).heard.next()).number);
    t.deepEqual(arrived, numbers);
  });

  test.serial(`${name}: a master that dies breaks streams and watches; one that follows at its address is reached`, async (t) => {
    await using world = open();
    const { api, address, kill } = await world.serve();
    const { ended } = subscribe(world.transport, address);
    const watched = watch(world.transport, address);
    await api.streams.next();
    await watched.revisions.until("a view", ({ length }) => length === 1);
    kill();
    t.true((await ended).broke);
    t.true((await watched.ended).broke);
    const next = await world.serve(address);
    let again = watch(world.transport, address);
    // A connection that was lost is tried again a moment later.
    const endsWithoutView = async (): Promise<boolean> => {
      let ended = false;
      void again.ended.then(() => (ended = true));
      await eventually("a view, or the end of the stream", () => ended || again.revisions.items.length === 1);
      return ended;
    };
    while (await endsWithoutView()) {
      again = watch(world.transport, address);
    }
    t.is(next.api.watchers, 1);
  });

  test.serial(`${name}: where nobody listens a stream breaks, later than the call that opens it`, async (t) => {
    await using world = open();
    const { address, kill } = await world.serve();
    kill();
    const { stream, ended } = subscribe(world.transport, address);
    t.false(stream.isConnected);
    t.true((await ended).broke);
  });

  test.serial(`${name}: a watch is told at once, and of each change until it is stopped`, async (t) => {
    await using world = open();
    const { api, address } = await world.serve();
    const { revisions, stop } = watch(world.transport, address);
    await revisions.until("the first view", ({ length }) => length === 1);
    api.tell(5);
    await revisions.until("the change", ({ length }) => length === 2);
    stop();
    while (api.watchers > 0) await turn();
    t.deepEqual(revisions.items, [1, 5]);
  });
}
