import test from "ava";
import { EventOrder } from "../../../../src/core/master/outbound/event-order.ts";
import type { Output } from "../../../../src/core/master/step/output.ts";
import { Event_Type } from "../../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";

const event = (type: Event_Type, session = 1): Output => ({ kind: "event", subscription: String(session), event: { type } });
const { OFFERS, RESCIND, UPDATE } = Event_Type;

test("3.16 with nothing pending on its stream an offer waits for nothing", (t) => {
  const order = new EventOrder();
  const offers = event(OFFERS);
  const other = event(UPDATE, 2);
  t.deepEqual(order.take([other, offers]), { now: [offers], durable: [other] });
  t.deepEqual(order.said(other), []);
});

test("3.16 an offer comes right behind the last event that was there before it, not behind later ones", (t) => {
  const order = new EventOrder();
  const [first, second, third] = [event(UPDATE), event(UPDATE), event(UPDATE)];
  const [rescind, offers, later] = [event(RESCIND), event(OFFERS), event(OFFERS)];
  t.deepEqual(order.take([first, second, rescind, offers]), { now: [], durable: [first, second] });
  t.deepEqual(order.take([third, later]), { now: [], durable: [third] });
  t.deepEqual(order.said(first), []);
  t.deepEqual(order.said(second), [rescind, offers]);
  t.deepEqual(order.said(third), [later]);
  t.deepEqual(order.take([offers]).now, [offers]);
});

test("3.16 what followed words that are never said is forgotten with them", (t) => {
  const order = new EventOrder();
  order.take([event(UPDATE), event(OFFERS)]);
  order.clear();
  t.deepEqual(order.said(event(UPDATE)), []);
  t.is(order.take([event(OFFERS)]).now.length, 1);
});
