import { setImmediate as nextTurn } from "node:timers/promises";
import test from "ava";
import { TransferSlots } from "../../../src/agent/copies/transfer-slots.ts";

test("complete transfers and a busy peer do not delay the differences of others, and waiters begin in order (21.3)", async (t) => {
  const slots = new TransferSlots();
  const begun: string[] = [];
  const ask = (kind: "complete" | "difference", name: string): AbortController => {
    const controller = new AbortController();
    slots.acquire(kind, name[0]!, controller.signal).then(
      () => begun.push(name),
      () => {},
    );
    return controller;
  };
  const complete = ["a1", "b1", "c1", "d1", "e1"].map((name) => ask("complete", name));
  const differences = ["x1", "x2", "x3", "x4", "y1"].map((name) => ask("difference", name));
  await nextTurn();
  t.deepEqual(begun.splice(0), ["a1", "b1", "x1", "x2", "x3", "y1"]);
  for (const ended of [complete[2], complete[0], differences[0]]) ended!.abort();
  await nextTurn();
  t.deepEqual(begun, ["d1", "x4"]);
});
