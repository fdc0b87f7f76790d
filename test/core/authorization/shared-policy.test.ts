import test from "ava";
import { isAllowed } from "../../../src/core/authorization/acls.ts";
import { readAcls } from "../../../src/core/authorization/read-acls.ts";
import { readStoredAcls, storedPolicy, toSharedPolicy } from "../../../src/core/authorization/shared-policy.ts";
import { afterUpdate, updateFor } from "../../../src/core/model/access/revocations.ts";

const storedAndRead = (acls) => readStoredAcls(toSharedPolicy({ acls }).acls);

test("1.11 stored ACLs equal those of the leader's file", (t) => {
  const { value: acls } = readAcls({
    permissive: false,
    run_tasks: [
      { principals: { values: ["ads", "007", "é"] }, users: { values: [] } },
      { principals: { type: "ANY" }, users: { type: "NONE" } },
    ],
    get_endpoints: [{ principals: { type: "NONE" }, paths: { values: ["/containers"] } }],
    view_flags: [],
  });
  t.deepEqual(storedAndRead(acls), acls);
});

test("1.11 ACLs that are too large to store, or cannot be read, allow nothing", (t) => {
  const { value: large } = readAcls({ run_tasks: [{ principals: { values: ["x".repeat(70_000)] }, users: { type: "NONE" } }] });
  t.true(isAllowed(large, "run_tasks", "ads", { user: "web" }));
  for (const acls of [storedAndRead(large), readStoredAcls('{"later": []}'), readStoredAcls("{")])
    t.false(isAllowed(acls, "run_tasks", "ads", { user: "web" }));
});

test("1.11 the tenants of a cluster of an earlier release keep their users", (t) => {
  t.false(storedPolicy({}).separatesUsers);
  t.false(storedPolicy({ authorities: {} }).separatesUsers);
  t.true(storedPolicy({ authorities: { separatesUsers: true } }).separatesUsers);
});

test("1.12 an agent learns of the prefix for JWTs even if an earlier master has sent the same revocations", (t) => {
  const known = { version: { clusterId: "c", generation: 1, tokenGeneration: 0, stamp: 5 }, since: 0, entries: [] };
  const current = { ...known, version: { ...known.version, prefixesJwts: true } };
  t.deepEqual(afterUpdate(known, updateFor(current, known.version)), current);
  t.is(updateFor(current, current.version), undefined);
  t.is(afterUpdate(current, known), current);
});
