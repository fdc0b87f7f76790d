import test from "ava";
import { SharedResponses } from "../../../src/api/master/shared-responses.ts";
import { Numbers } from "../../../src/api/master/leadership.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import type { Input, Token } from "../../../src/core/master/step/input.ts";
import type { Row } from "../../../src/core/views/mesos/queries.ts";
import { ANONYMOUS } from "../../../src/core/model/access/caller.ts";
import { limits } from "../../../src/core/model/bounds/limits.ts";

const query = { about: "tasks" } as const;

/** A fake leader that produces a part only when the test calls for it. */
class World {
  readonly clock = new ManualClock();
  readonly answers = new SharedResponses(new Numbers(), this.clock);
  readonly inputs: Input[] = [];

  constructor() {
    const take = (input: Input): true => {
      this.inputs.push(input);
      return true;
    };
    this.answers.begin({ epoch: { generation: 1, revision: 1 }, clusterId: "c", submit: take, deliver: take, room: () => undefined });
  }

  query(onSnapshot?: () => void): AsyncGenerator<readonly Row[], void> {
    return this.answers.ask(query, ANONYMOUS, onSnapshot);
  }

  get started(): Token[] {
    return this.inputs.flatMap((input) => (input.kind === "rowsWanted" ? input.token : []));
  }

  /** Returns how many further parts of this response have been requested. */
  requestedParts(token: Token): number {
    return this.inputs.filter((input) => input.kind === "rowsTaken" && input.token === token && !input.isEnough).length;
  }

  producePart(token: Token, isAll: boolean): readonly Row[] {
    const rows: readonly Row[] = [{ list: "weights", value: { role: String(this.inputs.length), weight: 1 } }];
    this.answers.say({ kind: "rows", token, rows, isAll });
    return rows;
  }
}

test("13.9 identical queries that arrive before the first part share one response", async (t) => {
  const world = new World();
  const readers = Array.from({ length: 5 }, () => world.query());
  const firsts = readers.map((reader) => reader.next());
  t.is(world.started.length, 1);
  const rows = world.producePart(world.started[0]!, false);
  for (const first of firsts) t.is((await first).value, rows);
  const seconds = readers.map((reader) => reader.next());
  await new Promise(setImmediate);
  t.is(world.requestedParts(world.started[0]!), 1 + limits.answerAhead);
  const rest = world.producePart(world.started[0]!, true);
  for (const second of seconds) t.is((await second).value, rest);
  for (const reader of readers) t.true((await reader.next()).done);
});

test("13.9 some parts are produced ahead of the reader, and available parts are delivered with a pause between them", async (t) => {
  const world = new World();
  const reader = world.query();
  const first = reader.next();
  const token = world.started[0]!;
  world.producePart(token, false);
  await first;
  t.is(world.requestedParts(token), 0, "a reader that takes only the first part requests no more");
  const second = reader.next();
  await new Promise(setImmediate);
  t.is(world.requestedParts(token), 1 + limits.answerAhead);
  const rows = [world.producePart(token, false), world.producePart(token, false)];
  t.is((await second).value, rows[0]);
  let isTaken = false;
  const third = reader.next().finally(() => (isTaken = true));
  await new Promise(setImmediate);
  t.false(isTaken);
  t.is(world.requestedParts(token), 2 + limits.answerAhead);
  world.clock.advance(limits.answerPauseMs);
  t.is((await third).value, rows[1]);
});

test("13.9 a later query gets its own response, when the previous one ends or a second after it started", async (t) => {
  const world = new World();
  const early = world.query();
  const first = early.next();
  world.producePart(world.started[0]!, false);
  await first;
  const late = world.query().next();
  t.is(world.started.length, 1);
  world.clock.advance(limits.sameAnswerMs);
  t.is(world.started.length, 2);
  const later = world.query();
  const laterFirst = later.next();
  t.is(world.started.length, 2, "the query joins the response that has no first part yet");
  const rows = world.producePart(world.started[1]!, false);
  t.deepEqual([(await late).value, (await laterFirst).value], [rows, rows]);
  const last = world.query().next();
  t.is(world.started.length, 2);
  void later.next();
  await new Promise(setImmediate);
  world.producePart(world.started[1]!, true);
  t.is(world.started.length, 3);
  world.producePart(world.started[2]!, true);
  t.false((await last).done);
});

test("13.9 a response without readers is cancelled, and an interrupted response throws", async (t) => {
  const world = new World();
  const left = world.query();
  const first = left.next();
  world.producePart(world.started[0]!, false);
  await first;
  await left.return();
  t.deepEqual(world.inputs.at(-1), { kind: "rowsTaken", token: world.started[0]!, isEnough: true });
  const cut = world.query().next();
  world.answers.end();
  await t.throwsAsync(cut, { message: /the leader changed/ });
});

test("13.9 a reader that lags far behind blocks the others until a timeout, and is then dropped", async (t) => {
  const world = new World();
  const readers = { quick: world.query(), busy: world.query(), slow: world.query() };
  const firsts = Object.values(readers).map((reader) => reader.next());
  const token = world.started[0]!;
  world.producePart(token, false);
  await Promise.all(firsts);
  const take = async (reader: AsyncGenerator<readonly Row[], void>): Promise<void> => {
    const next = reader.next();
    await new Promise(setImmediate);
    world.clock.advance(limits.answerPauseMs);
    t.false((await next).done);
  };
  // However much the fast reader takes, the leader stays within the lag limit of the slowest.
  let produced = 0;
  const produceAll = (): void => {
    for (; produced < world.requestedParts(token); produced++) world.producePart(token, false);
  };
  for (let part = 0; part < limits.answerLag; part++) {
    const next = take(readers.quick);
    await new Promise(setImmediate);
    produceAll();
    await next;
  }
  t.is(produced, limits.answerLag);
  for (let part = 0; part <= limits.answerLag / 2; part++) await take(readers.busy);
  world.clock.advance(limits.answerPatienceMs);
  const resumed = readers.quick.next();
  await new Promise(setImmediate);
  produceAll();
  t.false((await resumed).done);
  await take(readers.busy);
  await t.throwsAsync(readers.slow.next(), { message: /too slowly/ });
});

test("13.9 a lagging reader is not dropped if no other reader remains", async (t) => {
  const world = new World();
  const [quick, slow] = [world.query(), world.query()];
  const firsts = [quick.next(), slow.next()];
  const token = world.started[0]!;
  world.producePart(token, false);
  await Promise.all(firsts);
  for (let part = 0; part < limits.answerLag; part++) {
    const next = quick.next();
    await new Promise(setImmediate);
    if (part < world.requestedParts(token)) world.producePart(token, false);
    world.clock.advance(limits.answerPauseMs);
    t.false((await next).done);
  }
  await quick.return();
  world.clock.advance(limits.answerPatienceMs);
  const next = slow.next();
  await new Promise(setImmediate);
  world.clock.advance(limits.answerPauseMs);
  t.false((await next).done);
});

test("the snapshot callback runs when the first part arrives", (t) => {
  const world = new World();
  let snapshots = 0;
  void world.query(() => (snapshots += 1)).next();
  t.is(snapshots, 0);
  world.producePart(world.started[0]!, false);
  t.is(snapshots, 1);
});
