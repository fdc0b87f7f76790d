/** The examples from the Mesos authorization documentation, with the results that it gives (Mesos 20.2). */
import test from "ava";
import { type AclName, aclObjects, isAllowed } from "../../../src/core/authorization/acls.ts";
import { readAcls } from "../../../src/core/authorization/read-acls.ts";
import type { ActionTarget } from "../../../src/core/authorization/policy.ts";

const some = (...values: string[]) => ({ values });
const ANY = { type: "ANY" };
const NONE = { type: "NONE" };

function read(value: object) {
  const acls = readAcls(value);
  if (!acls.ok) throw new Error(acls.error);
  return acls.value;
}

/** `yes` and `no` list the allowed and the denied requests as principal and target. An empty principal is anonymous. */
interface Example {
  readonly says: string;
  readonly acls: object;
  readonly name: AclName;
  readonly yes: readonly (readonly [string, ActionTarget])[];
  readonly no: readonly (readonly [string, ActionTarget])[];
}

const role = (...roles: string[]): ActionTarget => ({ roles });
const user = (name: string): ActionTarget => ({ user: name });
const owner = (name: string): ActionTarget => ({ owner: name });

const examples: readonly Example[] = [
  {
    says: "one role is restricted to one principal, and the other roles are open to all",
    acls: {
      register_frameworks: [
        { principals: some("foo"), roles: some("analytics") },
        { principals: NONE, roles: some("analytics") },
      ],
    },
    name: "register_frameworks",
    yes: [
      ["foo", role("analytics")],
      ["foo", role("ads")],
      ["bar", role("ads", "*")],
      ["", role("ads")],
    ],
    no: [
      ["bar", role("analytics")],
      ["", role("analytics")],
      ["bar", role("ads", "analytics")],
    ],
  },
  {
    says: "one principal is limited to two roles, and other principals are unrestricted",
    acls: {
      register_frameworks: [
        { principals: some("foo"), roles: some("analytics", "ads") },
        { principals: some("foo"), roles: NONE },
      ],
    },
    name: "register_frameworks",
    yes: [
      ["foo", role("analytics")],
      ["foo", role("ads", "analytics")],
      ["bar", role("web")],
      ["", role("analytics")],
    ],
    no: [
      ["foo", role("web")],
      ["foo", role("ads", "web")],
    ],
  },
  {
    says: "with permissive set to false, only listed requests are allowed",
    acls: { permissive: false, register_frameworks: [{ principals: some("foo"), roles: some("analytics") }] },
    name: "register_frameworks",
    yes: [["foo", role("analytics")]],
    no: [
      ["foo", role("*")],
      ["bar", role("analytics")],
      ["bar", role("*")],
      ["", role("analytics")],
      ["foo", role()],
    ],
  },
  {
    says: "a wildcard matches the descendants of a role, but not the role itself",
    acls: { permissive: false, register_frameworks: [{ principals: some("foo"), roles: some("ads/%", "web") }] },
    name: "register_frameworks",
    yes: [
      ["foo", role("ads/a")],
      ["foo", role("ads/a/b", "web")],
    ],
    no: [
      ["foo", role("ads")],
      ["foo", role("adsense/a")],
      ["foo", role("web/a")],
    ],
  },
  {
    says: "all principals may run tasks as two users only",
    acls: { permissive: false, run_tasks: [{ principals: ANY, users: some("guest", "bar") }] },
    name: "run_tasks",
    yes: [
      ["foo", user("guest")],
      ["", user("bar")],
    ],
    no: [
      ["foo", user("root")],
      ["foo", user("")],
    ],
  },
  {
    says: "only two principals may run tasks, and only as one user",
    acls: { permissive: false, run_tasks: [{ principals: some("foo", "bar"), users: some("alice") }] },
    name: "run_tasks",
    yes: [
      ["foo", user("alice")],
      ["bar", user("alice")],
    ],
    no: [
      ["foo", user("bob")],
      ["baz", user("alice")],
      ["", user("alice")],
    ],
  },
  {
    says: "one principal is limited to one user, and other principals are unrestricted",
    acls: {
      run_tasks: [
        { principals: some("foo"), users: some("guest") },
        { principals: some("foo"), users: NONE },
      ],
    },
    name: "run_tasks",
    yes: [
      ["foo", user("guest")],
      ["bar", user("root")],
      ["", user("root")],
    ],
    no: [["foo", user("root")]],
  },
  {
    says: "no principal may run tasks as root, including as an empty or numeric user",
    acls: { run_tasks: [{ principals: NONE, users: some("root") }] },
    name: "run_tasks",
    yes: [
      ["foo", user("alice")],
      ["", user("alice")],
    ],
    no: [
      ["foo", user("root")],
      ["", user("root")],
      ["foo", user("")],
      ["foo", user("0")],
      ["foo", user("4294967296")],
    ],
  },
  {
    says: "an entry that denies all principals shadows later entries",
    acls: {
      teardown_frameworks: [
        { principals: NONE, framework_principals: ANY },
        { principals: some("admin"), framework_principals: ANY },
      ],
    },
    name: "teardown_frameworks",
    yes: [],
    no: [
      ["admin", owner("foo")],
      ["foo", owner("foo")],
    ],
  },
  {
    says: "an entry before a deny-all entry allows its principal only",
    acls: {
      teardown_frameworks: [
        { principals: some("admin"), framework_principals: ANY },
        { principals: NONE, framework_principals: ANY },
      ],
    },
    name: "teardown_frameworks",
    yes: [["admin", owner("foo")]],
    no: [
      ["foo", owner("foo")],
      ["", owner("foo")],
    ],
  },
  {
    says: "only one principal may reserve, for any role",
    acls: { permissive: false, reserve_resources: [{ principals: some("foo"), roles: ANY }] },
    name: "reserve_resources",
    yes: [["foo", role("prod")]],
    no: [
      ["bar", role("prod")],
      ["", role("prod")],
    ],
  },
  {
    says: "one principal may not reserve, and all others may reserve for any role",
    acls: { reserve_resources: [{ principals: some("foo"), roles: NONE }] },
    name: "reserve_resources",
    yes: [
      ["bar", role("prod")],
      ["", role("prod")],
    ],
    no: [["foo", role("prod")]],
  },
  {
    says: "one principal may unreserve for two principals, and the other only for itself",
    acls: {
      permissive: false,
      unreserve_resources: [
        { principals: some("foo"), reserver_principals: some("foo", "bar") },
        { principals: some("bar"), reserver_principals: some("bar") },
      ],
    },
    name: "unreserve_resources",
    yes: [
      ["foo", owner("foo")],
      ["foo", owner("bar")],
      ["bar", owner("bar")],
    ],
    no: [
      ["bar", owner("foo")],
      ["baz", owner("baz")],
    ],
  },
  {
    says: "one principal may view every quota, and another only that of its own role",
    acls: {
      permissive: false,
      get_quotas: [
        { principals: some("ops"), roles: ANY },
        { principals: some("foo"), roles: some("foo-role") },
      ],
    },
    name: "get_quotas",
    yes: [
      ["ops", role("any")],
      ["foo", role("foo-role")],
    ],
    no: [
      ["foo", role("other")],
      ["bar", role("foo-role")],
    ],
  },
  {
    says: "one principal may read every endpoint, and another only two",
    acls: {
      permissive: false,
      get_endpoints: [
        { principals: some("ops"), paths: ANY },
        { principals: some("foo"), paths: some("/logging/toggle", "/monitor/statistics") },
      ],
    },
    name: "get_endpoints",
    yes: [
      ["ops", { named: "/metrics/snapshot" }],
      ["foo", { named: "/logging/toggle" }],
    ],
    no: [
      ["foo", { named: "/metrics/snapshot" }],
      ["bar", { named: "/logging/toggle" }],
    ],
  },
];

for (const { says, acls, name, yes, no } of examples) {
  test(`Mesos 20.2: ${name}: ${says}`, (t) => {
    for (const [principal, about] of yes) t.true(isAllowed(read(acls), name, principal, about), `${principal} ${JSON.stringify(about)}`);
    for (const [principal, about] of no) t.false(isAllowed(read(acls), name, principal, about), `${principal} ${JSON.stringify(about)}`);
  });
}

test("Mesos 20.2: every ACL is parsed, with entity types as names or numbers", (t) => {
  for (const [name, [member]] of Object.entries(aclObjects)) {
    const acls = read({ permissive: "false", [name]: [{ principals: { type: 0, values: ["foo"] }, [member]: { type: 1 } }] });
    t.true(isAllowed(acls, name as AclName, "foo", { named: "/files/debug" }), name);
    t.false(isAllowed(acls, name as AclName, "bar", { named: "/files/debug" }), name);
  }
  t.deepEqual(read({ run_tasks: [{ principals: { type: "SOME", values: ["foo"] }, users: { values: ["a"] } }] }).entries.run_tasks, [
    { principals: { type: "some", values: ["foo"] }, objects: { type: "some", values: ["a"] } },
  ]);
});

test("Mesos 20.2: an error in an ACL file is reported with its location", (t) => {
  const invalid: readonly (readonly [unknown, string])[] = [
    [[], "must be an object, as {…}"],
    [{ run_task: [] }, 'there is no member "run_task" (did you mean run_tasks?)'],
    [{ permissive: "maybe" }, "permissive: must be true or false"],
    [{ run_tasks: {} }, "run_tasks: must be a list, as […]"],
    [{ run_tasks: [{ users: ANY }] }, "run_tasks[0]: principals is missing"],
    [
      {
        run_tasks: [
          { principals: ANY, users: ANY },
          { principals: ANY, roles: ANY },
        ],
      },
      'run_tasks[1]: there is no member "roles"',
    ],
    [
      { run_tasks: [{ principals: { type: "admin" }, users: ANY }] },
      'run_tasks[0].principals.type: "admin" must be SOME, ANY or NONE; put names in "values"',
    ],
    [{ run_tasks: [{ principals: { values: [{}] }, users: ANY }] }, "run_tasks[0].principals.values[0]: must be a string"],
    [{ view_flags: [{ principals: ANY, flags: some("zk") }] }, "view_flags[0].flags: must have the type ANY or NONE: Mesos does not tell them apart"],
    [{ get_endpoints: [{ principals: ANY, paths: some("/state") }] }, /get_endpoints\[0\]\.paths: "\/state" must be one of \/containerizer/] as never,
  ];
  for (const [value, error] of invalid) {
    const acls = readAcls(value);
    const message = acls.ok ? "" : acls.error;
    if (typeof error === "string") t.is(message, error);
    else t.regex(message, error);
  }
});
