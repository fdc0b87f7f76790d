import test from "ava";
import * as fc from "fast-check";
import { Tx } from "../../../../src/core/master/step/tx.ts";
import { Pipeline } from "../../../../src/core/pipeline.ts";
import type { Change } from "../../../../src/core/registry/change.ts";
import { effectOfWrite, type EncodedWrite, keyOfWrite } from "../../../../src/core/registry/row-encoder.ts";
import { RegistryWriter } from "../../../../src/master/registry-writer.ts";
import { Tables } from "../../../../src/core/registry/tables.ts";
import { limits } from "../../../../src/core/model/bounds/limits.ts";
import { LeaderRecord, TaskRecord, WeightRecord } from "../../../../src/wire/gen/mesarch/v1/registry.ts";
import { runs } from "../../../support/property-runs.ts";

const weight = (role: string, value: number | undefined): Change => ({
  table: "weights",
  id: role,
  record: value === undefined ? undefined : { role, weight: value },
});

test("3.10 a delete of a row that is not there is no write", (t) => {
  const tx = new Tx(new Tables(), 0, new RegistryWriter());
  tx.put(weight("a", undefined));
  tx.put(weight("b", 2), weight("c", undefined));
  const { atoms, undo } = tx.finish();
  t.deepEqual(atoms.map(({ changes }) => changes), [[weight("b", 2)]]);
  t.is(undo.length, 1);
});

test("3.7, 3.9 an atom that fails half way is undone with the rest of the step", (t) => {
  const tables = new Tables();
  tables.apply(weight("a", 1));
  const broken = { table: "tasks", id: "l1", record: TaskRecord.fromPartial({ launchId: "l1", info: { resources: [{ name: "" }] } }) } as const;
  const tx = new Tx(tables, 0, new RegistryWriter());
  tx.put(weight("a", 2));
  t.throws(() => tx.put(weight("a", 3), weight("b", 1), broken), { message: /do not parse/ });
  tx.rollBack();
  t.deepEqual([...tables.weights], [["a", 1]]);
  t.is(tables.tasks.size, 0);
});

test("3.9 an atom that cannot be encoded, or that no batch holds, fails and is rolled back", (t) => {
  const tables = new Tables();
  const tx = new Tx(tables, 0, new RegistryWriter());
  const long = "r".repeat(limits.batchBytes / 2);
  t.throws(() => tx.put(weight("a", 2), { table: "leaders", id: "0", record: LeaderRecord.fromPartial({ tasksCarried: -1 }) }), { message: /uint32/ });
  t.throws(() => tx.put(weight("a", 2), weight(long, 2)), { message: /^.*w\/a with w\/r+ takes \d+ bytes/ });
  tx.rollBack();
  t.deepEqual([tables.weights.size, tables.leaders.size], [0, 0]);
});

test("3.10 property: a batch has exactly the rows that the store sees changing", async (t) => {
  const change = fc.tuple(fc.constantFrom("a", "b", "c"), fc.option(fc.nat(3), { nil: undefined }));
  const step = fc.array(fc.array(change, { minLength: 1, maxLength: 3 }), { maxLength: 3 });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 10 }), fc.array(fc.boolean(), { minLength: 10, maxLength: 10 }), (steps, sends) => {
      const tables = new Tables();
      const pipeline = new Pipeline<EncodedWrite, never>({ rows: 4, bytes: 1_000 }, keyOfWrite, effectOfWrite);
      const store = new Map<string, Uint8Array>();
      const send = (): boolean => {
        const batch = pipeline.next();
        for (const { key, value } of batch?.writes ?? []) {
          // The store tells nobody of a delete that deletes nothing.
          if (value === undefined) t.true(store.delete(key));
          else store.set(key, value);
        }
        pipeline.complete();
        return batch !== undefined;
      };
      steps.forEach((atoms, i) => {
        const tx = new Tx(tables, 0, new RegistryWriter());
        for (const atom of atoms) tx.put(...atom.map(([role, value]) => weight(role, value)));
        pipeline.push(tx.finish().atoms, []);
        if (sends[i]) send();
      });
      while (send());
      const stored = [...store].map(([key, value]): [string, number] => [key.slice(2), WeightRecord.decode(value).weight]);
      t.deepEqual(Object.fromEntries(stored), Object.fromEntries(tables.weights));
    }),
    runs(100),
  );
});
