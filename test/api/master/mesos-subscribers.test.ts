import test from "ava";
import { Numbers } from "../../../src/api/master/leadership.ts";
import { type MesosFacts, MesosOperator } from "../../../src/api/master/mesos-operator.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import type { Policy } from "../../../src/core/authorization/policy.ts";
import type { Input } from "../../../src/core/master/step/input.ts";
import { ANONYMOUS } from "../../../src/core/model/access/caller.ts";
import { limits } from "../../../src/core/model/bounds/limits.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { Event_Type as EventType } from "../../../src/wire/gen/mesos/v1/master/master.ts";

const HEARTBEAT_MS = 15_000;

/** A leader of an empty cluster. */
class World {
  readonly clock = new ManualClock();
  readonly operator: MesosOperator;
  readonly inputs: Input[] = [];

  constructor(policy: Policy = {}) {
    this.operator = new MesosOperator(new Numbers(), this.clock, {} as MesosFacts, HEARTBEAT_MS, new TelemetryRecorder(), policy);
    const take = (input: Input): true => {
      this.inputs.push(input);
      if (input.kind === "rowsWanted") this.operator.say({ kind: "rows", token: input.token, rows: [], isAll: true });
      return true;
    };
    this.operator.begin({ epoch: { generation: 1, revision: 1 }, clusterId: "c", submit: take, deliver: take, room: () => undefined });
  }

  subscribe(caller = ANONYMOUS): (EventType | "end" | undefined)[] {
    const received: (EventType | "end" | undefined)[] = [];
    const sink = {
      send: ({ type }: { readonly type?: EventType | undefined }) => void received.push(type),
      whenIdle: (callback: () => void) => callback(),
      close: () => void received.push("end"),
      abort: () => void received.push("end"),
    };
    this.operator.subscribe(sink, caller);
    return received;
  }
}

test("Mesos 12.2 a heartbeat comes after the snapshot, and then every 15 seconds", async (t) => {
  const world = new World();
  const received = world.subscribe();
  await new Promise(setImmediate);
  t.deepEqual(received, [EventType.SUBSCRIBED, EventType.HEARTBEAT]);
  world.clock.advance(HEARTBEAT_MS);
  world.clock.advance(HEARTBEAT_MS);
  t.deepEqual(received.slice(2), [EventType.HEARTBEAT, EventType.HEARTBEAT]);
});

test("Mesos 12.2 one subscriber too many ends the oldest stream", async (t) => {
  const world = new World();
  const all = Array.from({ length: limits.operatorStreams + 1 }, () => world.subscribe());
  await new Promise(setImmediate);
  t.is(world.operator.subscribed, limits.operatorStreams);
  t.deepEqual(all.map((received) => received.includes("end")).indexOf(false), 1);
  t.is(all.filter((received) => received.includes("end")).length, 1);
});

test("Mesos 12.2 when the leadership ends, the streams end and new subscriptions are rejected", async (t) => {
  const world = new World();
  const received = world.subscribe();
  await new Promise(setImmediate);
  world.operator.end();
  t.is(received.at(-1), "end");
  t.throws(() => world.subscribe(), { message: /not the leader/ });
});

test("Mesos 20.2: an event is sent only to subscribers that may view its task and framework", async (t) => {
  const users = { type: "some", values: ["web"] } as const;
  const some = (...values: string[]) => ({ type: "some", values }) as const;
  const entries = {
    view_tasks: [{ principals: some("ops", "other"), objects: users }],
    view_frameworks: [{ principals: some("ops"), objects: users }],
  };
  const world = new World({ acls: { permissive: false, entries } });
  const [ops, other] = ["ops", "other"].map((principal) => world.subscribe({ principal }));
  await new Promise(setImmediate);
  const countsBefore = [ops!.length, other!.length];
  const framework = { owner: "ads", user: "web" };
  for (const user of ["web", "root"]) {
    world.operator.say({ kind: "mesosEvent", event: { type: EventType.TASK_ADDED }, seen: { framework, task: { owner: "ads", user } } });
  }
  t.deepEqual([ops!.slice(countsBefore[0]), other!.slice(countsBefore[1])], [[EventType.TASK_ADDED], []]);
});
