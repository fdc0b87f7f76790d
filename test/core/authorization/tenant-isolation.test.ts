import test from "ava";
import { PermittedContainers } from "../../../src/api/agent/permitted-containers.ts";
import { defaultUserOf } from "../../../src/core/authorization/delegation.ts";
import { assignedUser, denial } from "../../../src/core/authorization/policy.ts";
import { readAcls } from "../../../src/core/authorization/read-acls.ts";
import { isTenantUser, tenantUser } from "../../../src/core/model/access/tenant-user.ts";
import { grantFromClaims } from "../../../src/security/jwt-claims.ts";

const separate = { separatesUsers: true };

test("6.10 with --separate-users, no principal's name gives access to another account", (t) => {
  const names = ["ads", "Ads", "a.b", "a_2e_b", "a:b", "ä", "0", "root", "nobody", "mesarch-master", "mesarch-t-ads"];
  const users = names.map(tenantUser);
  t.is(new Set(users.filter(isTenantUser)).size, names.length);
  for (const principal of names) {
    const caller = { kind: "framework", principal } as const;
    const allowed = [...new Set(["", ...names, ...users])].filter((user) => denial(separate, caller, "runTask", { user }) === undefined);
    t.deepEqual(allowed, [tenantUser(principal)]);
    t.is(defaultUserOf(separate, caller, "root"), tenantUser(principal));
  }
});

test("6.10 --separate-users keeps listed users, and applies to mapped JWTs", (t) => {
  t.is(defaultUserOf(separate, { kind: "framework", principal: "ads", users: ["nobody"] }, "root"), "nobody");
  t.like(grantFromClaims({ sub: "ads" }, { principalPrefix: "sso-", ...separate }), { value: { users: ["mesarch-t-sso-ads"] } });
});

test("6.10 only a framework that is limited to its own user is told to use it", (t) => {
  const ads = { kind: "framework", principal: "ads" } as const;
  t.is(assignedUser(separate, ads), "mesarch-t-ads");
  t.is(assignedUser({}, ads), undefined);
  t.is(assignedUser(separate, { ...ads, users: ["web"] }), undefined);
  t.is(assignedUser(separate, { ...ads, kind: "admin" }), undefined);
});

test("--no-operator-exec denies operators and viewers every launch and attachment, also with permissive ACLs", async (t) => {
  const done = async () => "done";
  const calls = { launch: { name: "c", command: {} }, session: { name: "c", command: {} }, input: "c", output: "c" };
  for (const acls of [undefined, (readAcls({ permissive: true }) as any).value]) {
    for (const task of ["task", undefined]) {
      const host: any = { launch: done, session: done, input: done, output: done, placeOf: () => ({ isKnown: true, task }) };
      const policy = { acls, operatorExec: false };
      const as = (kind) =>
        new PermittedContainers(host, { policy, caller: { kind, principal: "bob", roles: ["%"] }, ownerOf: () => ({ roles: ["*"] }) });
      for (const [call, argument] of Object.entries(calls)) {
        for (const kind of ["operator", "viewer"]) await t.throwsAsync(as(kind)[call](argument), { message: /--no-operator-exec/ });
        t.is(await as("admin")[call](argument), "done");
      }
    }
  }
});

test("beside a task of its own user, a tenant cannot run commands as nobody or as the account of its name", async (t) => {
  const host: any = { launch: async () => true, placeOf: () => ({ isKnown: true, task: "task" }) };
  const ownerOf = () => ({ owner: "ads", user: "mesarch-t-ads" });
  const containers = new PermittedContainers(host, { policy: {}, caller: { kind: "framework", principal: "ads" }, ownerOf });
  const launchAs = (user: string) => containers.launch({ name: "task.c", command: { user } } as any);
  t.true(await launchAs("mesarch-t-ads"));
  for (const user of ["nobody", "ads"]) await t.throwsAsync(launchAs(user), { message: /may not launch containers as this user/ });
});
