import test from "ava";
import { checkTenantIsolation } from "../../../src/cli/diagnostics/tenant-checks.ts";

test("doctor does not report separate users while an ACL file overrides the option", (t) => {
  const flags = { require_security: "true", separate_users: "true" };
  t.is(checkTenantIsolation([{ kind: "master", name: "m", flags }])[0].remedy, undefined);
  t.regex(checkTenantIsolation([{ kind: "master", name: "m", flags: { ...flags, acls: "acls.json" } }])[0].remedy, /run_tasks/);
});
