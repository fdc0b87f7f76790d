/** Preloaded by `--plant-leak`. Each master then keeps about 300 bytes for every task that it has seen. */
import type { Change } from "../../../src/core/registry/change.ts";
import { Tables } from "../../../src/core/registry/tables.ts";

const LEAKED_NUMBERS = 25;

const leaked = new Map<string, number[]>();
const apply: Tables["apply"] = Reflect.get(Tables.prototype, "apply");
Tables.prototype.apply = function (this: Tables, change: Change): Change {
  // The id is copied, because a slice would keep the whole string that it was cut from.
  if (change.table === "tasks") leaked.set(Buffer.from(change.id).toString(), new Array<number>(LEAKED_NUMBERS).fill(0));
  return apply.call(this, change);
};
