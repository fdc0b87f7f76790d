/** Who may do what: the table, and Mesos' ACLs in its place. */
import test from "ava";
import { isAllowed } from "../../../src/core/authorization/acls.ts";
import { denial } from "../../../src/core/authorization/policy.ts";
import { readAcls } from "../../../src/core/authorization/read-acls.ts";
import { rules } from "../../../src/core/authorization/rules.ts";
import { ANONYMOUS, grantText, ITSELF, type Kind, KINDS, readGrant, STRANGER } from "../../../src/model/caller.ts";

const may = (caller: object, action: keyof typeof rules, about = {}) =>
  denial({}, { principal: "ads", ...caller } as never, action, about) === undefined;

test("where nobody is asked all may do everything; who was asked and did not say may do nothing", (t) => {
  for (const action of Object.keys(rules) as (keyof typeof rules)[]) {
    t.is(denial({}, ANONYMOUS, action), undefined, action);
    t.is(denial({}, ITSELF, action), undefined, action);
    t.truthy(denial({}, STRANGER, action, { owner: "", roles: ["*"], user: "nobody" }), action);
  }
});

test("who leads is told to everybody where the policy says so, and nothing else is", (t) => {
  const policy = { isLeaderPublic: true };
  t.is(denial(policy, STRANGER, "watchLeader"), undefined);
  t.truthy(denial(policy, STRANGER, "viewCluster"));
});

test("a framework may do what concerns its own principal, its roles and its users", (t) => {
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
  t.false(may(ads, "runTask", { user: "" }), "as the agent itself, which may be root");
  t.true(may({ ...ads, users: ["root"] }, "runTask", { user: "root" }));
});

test("a name makes nobody root, and opens no roles but its own", (t) => {
  for (const principal of ["root", "0", " 0", "+0"]) {
    t.false(may({ kind: "framework", principal }, "runTask", { user: principal }), principal);
    t.true(may({ kind: "framework", principal, users: [principal] }, "runTask", { user: principal }), principal);
  }
  for (const principal of ["%", "web/%"]) t.false(may({ kind: "framework", principal }, "registerFramework", { roles: ["web/a"] }), principal);
});

test("operators are bound to roles where they are listed, and admins are not", (t) => {
  t.false(may({ kind: "operator" }, "updateWeight", { roles: ["web"] }));
  t.true(may({ kind: "operator", roles: ["%"] }, "updateWeight", { roles: ["web"] }));
  t.true(may({ kind: "admin" }, "updateWeight", { roles: ["web"] }));
  t.is(denial({}, { principal: "o\n", kind: "operator" }, "stepDown"), "operator 'o?' may not hand leadership over");
});

test("the first ACL that is about both decides, and without one `permissive` does", (t) => {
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
  t.is(denial({ acls }, { principal: "ads", kind: "framework" }, "viewTask", { owner: "web" }), undefined, "the table is silent then");
  t.truthy(denial({ acls }, { principal: "ads", kind: "framework" }, "killTask", { owner: "web" }), "but not on what Mesos has no name for");
});

test("an ACL that leaves something to everybody does not leave it to agents and masters", (t) => {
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

test("grants survive the way through a certificate", (t) => {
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
