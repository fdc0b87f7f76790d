import test from "ava";
import { Roles } from "../../../src/frameworks/common/roles.ts";

test("a role is added once, and the ninth role drops those that are not in use", (t) => {
  const roles = new Roles();
  const need = (role: string) => roles.need(role, () => new Set(["*", "b"])).map((call) => `${call.type} ${call.role}`);
  for (const role of "abcdefg") t.deepEqual([need(role), need(role)], [[`addRole ${role}`], []]);
  t.deepEqual(need("h"), [...Array.from("acdefg", (role) => `removeRole ${role}`), "addRole h"]);
  t.deepEqual([need("a"), need("b")], [["addRole a"], []]);
});

test("the roles in use are listed only when their number has doubled", (t) => {
  const roles = new Roles();
  const used = new Set(["*"]);
  const listedAt: number[] = [];
  for (let i = 0; i < 40; i++) {
    roles.need(`r${i}`, () => (listedAt.push(used.size), used));
    used.add(`r${i}`);
  }
  t.deepEqual(listedAt, [8, 16, 32]);
});
