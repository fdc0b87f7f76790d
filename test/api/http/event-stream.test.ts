import test from "ava";
import { systemClock } from "../../../src/util/async/clock.ts";
import { EventStream } from "../../../src/api/http/event-stream.ts";
import { JSON_TYPE, PROTOBUF_TYPE } from "../../../src/api/http/media-types.ts";
import { encodeRecordOf } from "../../../src/api/http/messages.ts";
import { Event, Event_Type as EventType } from "../../../src/wire/gen/mesos/v1/executor/executor.ts";

const LONG = Buffer.alloc(1_000_001, "some data");

for (const form of [JSON_TYPE, PROTOBUF_TYPE] as const) {
  test(`13.8 a large event is written one part per turn, and later events follow it: ${form}`, (t) => {
    const turns: (() => void)[] = [];
    const clock = { ...systemClock, after: (_ms: number, turn: () => void) => (turns.push(turn), () => {}) };
    const written: Uint8Array[] = [];
    let isClosed = false;
    const records = { send: (...pieces: Uint8Array[]) => void written.push(...pieces), close: () => void (isClosed = true) };
    const stream = new EventStream(records, Event, form, clock);
    const events: Event[] = [
      { type: EventType.SHUTDOWN },
      { type: EventType.MESSAGE, message: { data: LONG } },
      { type: EventType.HEARTBEAT },
      { type: EventType.MESSAGE, message: { data: LONG.subarray(1) } },
    ];
    for (const event of events) stream.send(event);
    stream.close();
    t.is(written.length, 2);
    for (const turn of turns) {
      const before = written.length;
      turn();
      t.true(written.length <= before + 2);
    }
    t.true(isClosed);
    t.is(Buffer.compare(Buffer.concat(written), Buffer.concat(events.map((event) => encodeRecordOf(Event, form, event)))), 0);
  });
}
