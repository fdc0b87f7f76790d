import test from "ava";
import { inSteps, ITEMS_AT_ONCE } from "../../../../src/core/master/state/in-steps.ts";
import type { Input } from "../../../../src/core/master/step/input.ts";
import { RegistryWriter } from "../../../../src/master/registry-writer.ts";
import { Tx } from "../../../../src/core/master/step/tx.ts";
import { Scenario } from "../kit/scenario.ts";

test("13.8 what is long about one item of something long is done, too", (t) => {
  const { machine, now, tables } = new Scenario();
  const parts = Array.from({ length: 2 * ITEMS_AT_ONCE }, (_, i) => i);
  const done: number[] = [];
  const tx = new Tx(tables, now, new RegistryWriter());
  inSteps(machine.state, tx, parts, (next, item) => {
    if (item === 1) inSteps(machine.state, next, parts, (_, part) => void done.push(part));
  });
  for (let rest: Input | undefined = tx.finish().continuation; rest !== undefined; ) ({ continuation: rest } = machine.step(rest, now));
  t.deepEqual(done, parts);
});
