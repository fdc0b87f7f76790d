import test from "ava";
import { redactFor } from "../../src/api/permission.ts";

const TASK = { command: { value: "serve --key swordfish", arguments: ["swordfish"], environment: { variables: [{ name: "A", value: "trout" }] } } };
const shownTo = (kind, policy = {}) =>
  JSON.stringify(redactFor(policy, { kind, principal: "shop" }, { tasks: [TASK] })).match(/swordfish|trout/g) ?? [];

test("a team sees the arguments of its commands but no variables, unless ACLs may show it the tasks of others", (t) => {
  t.deepEqual(shownTo("framework"), ["swordfish", "swordfish"]);
  t.deepEqual([shownTo("reader"), shownTo("viewer"), shownTo("framework", { acls: { permissive: true, entries: {} } })], [[], [], []]);
});
