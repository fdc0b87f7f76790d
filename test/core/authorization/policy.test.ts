/** Authorization by the rule table, and by the Mesos ACLs that replace it. */
import test from "ava";
import { isAllowed } from "../../../src/core/authorization/acls.ts";
import { denial } from "../../../src/core/authorization/policy.ts";
import { readAcls } from "../../../src/core/authorization/read-acls.ts";
import { rules } from "../../../src/core/authorization/rules.ts";
import { ANONYMOUS, grantText, ITSELF, type Kind, KINDS, readGrant, STRANGER } from "../../../src/core/model/access/caller.ts";

const may = (caller: object, action: keyof typeof rules, about = {}) =>
  denial({}, { principal: "ads", ...caller } as never, action, about) === undefined;

test("without authentication every action is allowed; with it, an unauthenticated caller is denied every action", (t) => {
  for (const action of Object.keys(rules) as (keyof typeof rules)[]) {
    t.is(denial({}, ANONYMOUS, action), undefined, action);
    t.is(denial({}, ITSELF, action), undefined, action);
    t.truthy(denial({}, STRANGER, action, { owner: "", roles: ["*"], user: "nobody" }), action);
  }
});

test("isLeaderPublic lets any caller watch the leader, but not view the cluster", (t) => {
  const policy = { isLeaderPublic: true };
  t.is(denial(policy, STRANGER, "watchLeader"), undefined);
  t.truthy(denial(policy, STRANGER, "viewCluster"));
});

test("a framework is limited to its own principal, roles and users", (t) => {
  const ads = { kind: "framework" };
  t.true(may(ads, "killTask", { owner: "ads" }));
  t.false(may(ads, "killTask", { owner: "web" }));
  t.false(may(ads, "killTask", { owner: "" }));
  t.true(may(ads, "registerFramework", { roles: ["ads", "ads/nightly", "*"] }));
  t.false(may(ads, "registerFramework", { roles: ["ads", "web"] }));
  t.false(may({ ...ads, roles: ["web/%"] }, "registerFramework", { roles: ["web"] }));
  t.true(may({ ...ads, roles: ["web/%"] }, "registerFramework", { roles: ["web/a/b"] }));
  t.true(may(ads, "runTask", { user: "ads" }));
  t.false(may(ads, "runTask", { user: "root" }));
  t.false(may(ads, "runTask", { user: "" }), "an empty user means the agent's user, which may be root");
  t.true(may({ ...ads, users: ["root"] }, "runTask", { user: "root" }));
});

test("a principal's name never grants root, and never acts as a role pattern", (t) => {
  for (const principal of ["root", "0", " 0", "+0"]) {
    t.false(may({ kind: "framework", principal }, "runTask", { user: principal }), principal);
    t.true(may({ kind: "framework", principal, users: [principal] }, "runTask", { user: principal }), principal);
  }
  for (const principal of ["%", "web/%"]) t.false(may({ kind: "framework", principal }, "registerFramework", { roles: ["web/a"] }), principal);
});

test("operators are limited to their listed roles, and admins are not", (t) => {
  t.false(may({ kind: "operator" }, "updateWeight", { roles: ["web"] }));
  t.true(may({ kind: "operator", roles: ["%"] }, "updateWeight", { roles: ["web"] }));
  t.true(may({ kind: "admin" }, "updateWeight", { roles: ["web"] }));
  t.is(denial({}, { principal: "o\n", kind: "operator" }, "stepDown"), "operator 'o?' may not hand leadership over");
});

test("the first ACL entry that matches principal and object decides, and `permissive` decides if none matches", (t) => {
  const some = (...values: string[]) => ({ type: "some", values }) as const;
  const entries = {
    run_tasks: [
      { principals: some("ads"), objects: some("web") },
      { principals: { type: "any" }, objects: { type: "none" } },
    ],
  } as const;
  const acls = { permissive: true, entries };
  t.true(isAllowed(acls, "run_tasks", "ads", { user: "web" }));
  t.false(isAllowed(acls, "run_tasks", "ads", { user: "root" }));
  t.false(isAllowed(acls, "run_tasks", "", { user: "web" }));
  t.true(isAllowed(acls, "view_tasks", "ads", { user: "web" }));
  t.false(isAllowed({ ...acls, permissive: false }, "view_tasks", "ads", { user: "web" }));
  t.is(denial({ acls }, { principal: "ads", kind: "framework" }, "viewTask", { owner: "web" }), undefined, "ACLs replace the table");
  t.truthy(
    denial({ acls }, { principal: "ads", kind: "framework" }, "killTask", { owner: "web" }),
    "the table still decides actions that have no ACL",
  );
});

test("a permissive ACL does not give agents and masters the actions of other callers", (t) => {
  const policy = { acls: { permissive: true, entries: {} } };
  const mayBy = (kind: Kind, action: keyof typeof rules): boolean =>
    denial(policy, { kind, principal: "h1" }, action, { roles: ["ads"], user: "web" }) === undefined;
  for (const action of ["registerFramework", "runTask", "teardownFramework", "markAgentGone", "accessSandbox"] as const) {
    t.deepEqual(
      (["framework", "agent", "master"] as const).map((kind) => mayBy(kind, action)),
      [true, false, false],
      action,
    );
  }
  t.true(mayBy("agent", "registerAgent"));
});

test("grants round-trip through their certificate encoding", (t) => {
  for (const kind of KINDS) {
    const grant = { kind, principal: 'ä, b/?&="c', roles: ["a/b", "%"], users: ["x y"] };
    t.deepEqual(readGrant(grantText(grant)), grant);
  }
  t.deepEqual(readGrant(grantText({ kind: "viewer", principal: "v" })), { kind: "viewer", principal: "v" });
  for (const text of ["", "mesarch:king/a", "mesarch:admin", "mesarch:admin/%zz", "https://a/b"]) t.is(readGrant(text), undefined, text);
});

test("a framework changes no weights, quota or maintenance and drains no agents, unless an ACL grants it", (t) => {
  const framework = { kind: "framework", principal: "web", roles: ["%"] } as const;
  const acls = readAcls({ permissive: false, update_weights: [{ principals: { values: ["web"] }, roles: { values: ["web"] } }] });
  for (const action of ["updateWeight", "updateQuota", "updateMaintenance", "drainAgent"] as const) {
    t.regex(denial({}, framework, action, { roles: ["web"] }) ?? "", /may not/, action);
  }
  if (!acls.ok) return t.fail(acls.error);
  t.is(denial({ acls: acls.value }, framework, "updateWeight", { roles: ["web"] }), undefined);
  t.regex(denial({ acls: acls.value }, framework, "updateWeight", { roles: ["ads"] }) ?? "", /ACLs forbid/);
});
