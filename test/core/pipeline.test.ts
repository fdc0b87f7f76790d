import test from "ava";
import * as fc from "fast-check";
import { Pipeline } from "../../src/core/pipeline.ts";
import { runs } from "../support/property-runs.ts";

interface Row {
  readonly key: string;
  readonly value: number;
}

const atom = (...writes: Row[]) => ({ writes, bytes: writes.length * 10 });
const pipeline = (rows = 4, bytes = 1000) => new Pipeline<Row, string>({ rows, bytes }, (row) => row.key);

test("3.1 messages wait for the batch sent after their step", (t) => {
  const p = pipeline();
  p.push([atom({ key: "a", value: 1 })], ["a is durable"]);
  const first = p.next()!;
  p.push([], ["asked while a batch was in flight"]);
  t.is(p.next(), undefined, "one transaction in flight");
  t.deepEqual(first.writes, [{ key: "a", value: 1 }]);
  t.deepEqual(p.complete(), ["a is durable"]);
  const second = p.next()!;
  t.deepEqual(second.writes, [], "nothing to write: a barrier");
  t.deepEqual(p.complete(), ["asked while a batch was in flight"]);
  t.is(p.next(), undefined);
});

test("3.2 writes to one row in one batch are merged, the last wins", (t) => {
  const p = pipeline();
  p.push([atom({ key: "a", value: 1 }, { key: "b", value: 1 })], []);
  p.push([atom({ key: "a", value: 2 })], ["done"]);
  const batch = p.next()!;
  t.deepEqual(batch.writes, [{ key: "b", value: 1 }, { key: "a", value: 2 }]);
  t.is(batch.atoms, 2);
  t.deepEqual(p.complete(), ["done"]);
});

test("3.8 an atom is never split; a step larger than a batch speaks only after its last atom", (t) => {
  const p = pipeline(3);
  p.push([atom({ key: "a", value: 1 }, { key: "b", value: 1 }), atom({ key: "c", value: 1 }, { key: "d", value: 1 })], ["all"]);
  t.deepEqual(p.next()!.writes.map((row) => row.key), ["a", "b"]);
  t.deepEqual(p.complete(), []);
  t.deepEqual(p.next()!.writes.map((row) => row.key), ["c", "d"]);
  t.deepEqual(p.complete(), ["all"]);
});

test("3.19 a requeued batch is handed out again in parts, before later steps, and each message waits only for its own step", (t) => {
  const p = pipeline();
  p.push([atom({ key: "a", value: 1 })], ["a"]);
  p.push([atom({ key: "b", value: 1 }), atom({ key: "c", value: 1 })], ["b and c"]);
  t.is(p.next(2)!.atoms, 2);
  p.requeue();
  t.is(p.rows, 3);
  const rounds = [1, 2, 3].map(() => [p.next(1)!.writes[0]!.key, p.complete()]);
  t.deepEqual(rounds, [["a", ["a"]], ["b", []], ["c", ["b and c"]]]);
  t.is(p.next(), undefined);
});

test("3.19 a requeued batch does not repeat the atoms of its first step that are already durable", (t) => {
  const p = pipeline();
  const atoms = (...keys: string[]) => keys.map((key) => atom({ key, value: 1 }));
  p.push(atoms("a", "b", "c"), ["first"]);
  p.push(atoms("d", "e"), ["second"]);
  p.next(1);
  p.complete();
  for (const rows of [3, 1]) {
    p.next(rows);
    p.requeue();
    t.deepEqual([p.rows, p.bytes], [4, 40]);
  }
  const rounds = [1, 2].map(() => [p.next(2)!.writes.map(({ key }) => key).join(), p.complete()]);
  t.deepEqual(rounds, [["b,c", ["first"]], ["d,e", ["second"]]]);
});

test("3.7 clear gives up what is not durable, in flight or not", (t) => {
  const p = pipeline();
  p.push([atom({ key: "a", value: 1 })], ["never said"]);
  p.next();
  p.push([], ["neither"]);
  p.clear();
  t.deepEqual(p.complete(), []);
  t.is(p.next(), undefined);
});

test("D2 property: messages come out once, in order, and never before the rows of their step and of all before it", async (t) => {
  const step = fc.record({
    atoms: fc.array(fc.array(fc.record({ key: fc.constantFrom("a", "b", "c", "d", "e"), value: fc.nat() }), { minLength: 1, maxLength: 3 }), { maxLength: 4 }),
    messages: fc.nat({ max: 2 }),
  });
  await fc.assert(
    fc.property(fc.array(fc.oneof(step, fc.constant("settle" as const)), { maxLength: 60 }), (script) => {
      const p = pipeline(4, 60);
      const pushed: { rowsBefore: number; message: string }[] = [];
      const said: string[] = [];
      let atomsPushed = 0;
      let atomsDurable = 0;
      let inFlight = 0;
      const settle = (): void => {
        if (!p.busy) inFlight = p.next()?.atoms ?? 0;
        if (!p.busy) return;
        atomsDurable += inFlight;
        for (const message of p.complete()) {
          t.true(pushed[said.length]!.rowsBefore <= atomsDurable);
          said.push(message);
        }
      };
      script.forEach((action, index) => {
        if (action === "settle") return settle();
        atomsPushed += action.atoms.length;
        const messages = Array.from({ length: action.messages }, (_, n) => `${index}.${n}`);
        for (const message of messages) pushed.push({ rowsBefore: atomsPushed, message });
        p.push(action.atoms.map((writes) => atom(...writes)), messages);
      });
      while (p.depth > 0) settle();
      t.deepEqual(said, pushed.map(({ message }) => message));
      t.is(atomsDurable, atomsPushed);
    }),
    runs(100),
  );
  t.pass();
});
