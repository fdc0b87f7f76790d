import test from "ava";
import { PacedQueue } from "../../../src/api/transport/paced-queue.ts";

test("13.17 each turn runs a limited amount of work, parties alternate, and cancelled work never runs", (t) => {
  const turns: (() => void)[] = [];
  const ran: string[] = [];
  const queue = new PacedQueue(2, (nextTurn) => turns.push(nextTurn));
  const add = (name: string): (() => void) => queue.add(name[0]!, () => ran.push(name));
  for (const name of ["a1", "a2", "a3", "a4"]) add(name);
  add("a5")();
  add("b1");
  const byTurn = [ran.splice(0)];
  for (const nextTurn of turns) {
    nextTurn();
    byTurn.push(ran.splice(0));
  }
  t.deepEqual(byTurn, [["a1", "a2"], ["a3", "b1"], ["a4"], []]);
  add("c1");
  t.deepEqual(ran, ["c1"]);
});
