import test from "ava";
import * as fc from "fast-check";
import { assign, remainderAfter, timesFitting } from "../../../../src/core/model/resources/fits.ts";
import { Resources } from "../../../../src/core/model/resources/resources.ts";
import { runs } from "../../../support/property-runs.ts";
import { having, parsed, reserved, volume } from "./messages.ts";

const shared = volume("disk(a):3", "s", true);
const SPECIAL = [
  volume("disk(a):4", "v"),
  shared,
  parsed("disk[mount /m]:9"),
  parsed("disk[path /p]:9"),
  having("cpus:9", { revocable: true }),
  reserved("cpus:9", "a", { labels: [{ key: "task" }] }),
];
const GENERAL = [parsed("cpus:3;disk:2"), parsed("cpus(a):2;ports(a):[1-2]"), reserved("cpus:1;disk:3", "a"), parsed("ports:[3-4]")];

test("a plain request takes reservations first, and ports from wherever they are", (t) => {
  t.is(String(assign(Resources.sum(GENERAL), parsed("cpus:4;ports:[2-3]"))), "cpus:1;cpus(a):2;cpus(a dynamic):1;ports:[3-3];ports(a):[2-2]");
});

test("a plain request never takes a volume, another disk, revocable resources or a reservation with labels", (t) => {
  t.is(assign(Resources.sum(SPECIAL), parsed("disk:4")), "disk");
  t.is(assign(Resources.sum(SPECIAL), parsed("cpus:1")), "cpus");
});

test("a shared volume stays available, but must be there", (t) => {
  t.deepEqual(remainderAfter(shared.add(parsed("cpus:1")), shared.add(parsed("cpus:1"))), shared);
  t.is(remainderAfter(parsed("cpus:1"), shared), undefined);
});

test("the SDK's count is the number of assigned tasks that the master accepts", async (t) => {
  const exacts = fc.subarray([...SPECIAL, parsed("cpus(a):1")], { maxLength: 2 }).map((parts) => Resources.sum(parts));
  const plains = fc.constantFrom("cpus:0.5", "cpus:2;disk:1", "cpus:1;ports:[2-3]", "disk:2.5").map(parsed);
  const property = fc.property(fc.subarray([...SPECIAL, ...GENERAL], { minLength: 6 }), exacts, plains, (parts, exact, plain) => {
    const offered = Resources.sum(parts);
    const accepts = (count: number): boolean => {
      let rest: Resources | undefined = offered;
      for (let i = 0; i < count; i++) rest &&= remainderAfter(rest, exact);
      for (let i = 0; i < count && rest !== undefined; i++) {
        const taken = assign(rest, plain);
        rest = typeof taken === "string" ? undefined : remainderAfter(rest, taken);
      }
      return rest !== undefined;
    };
    const times = timesFitting(offered, exact, plain);
    t.deepEqual([accepts(times), accepts(times + 1)], [true, false]);
  });
  await fc.assert(property, runs(300));
});
