/** How the claims of an external JWT become a principal, a kind, roles and users. */
import test from "ava";
import { denial } from "../../src/core/authorization/policy.ts";
import { type ClaimMapping, type ClaimRule, type Claims, grantFromClaims, matchesWildcard, readClaimRules } from "../../src/security/jwt-claims.ts";

function outcome(claims: Claims, mapping: ClaimMapping) {
  const grant = grantFromClaims({ sub: "eva", ...claims }, mapping);
  return grant.ok ? grant.value : grant.error;
}

test("a wildcard pattern matches the whole text, and only * is special", (t) => {
  const cases = [
    ["ads", "ads", true],
    ["ads", "ads2", false],
    ["repo:acme/*", "repo:acme/web:ref:refs/heads/main", true],
    ["repo:acme/*", "repo:acme-evil/web", false],
    ["repo:acme/*", "x:repo:acme/web", false],
    ["repo:acme/*:ref:refs/heads/main", "repo:acme/web:ref:refs/heads/main2", false],
    ["*@acme.example", "eva@acmeXexample", false],
    ["ab*ba", "aba", false],
    ["a*b*b", "ab", false],
    ["a*b*b", "abb", true],
    ["*", "a\nb", true],
    // A backtracking matcher would not finish this one.
    [`${"*a".repeat(50)}*b*`, "a".repeat(100_000), false],
  ] as const;
  for (const [pattern, text, expected] of cases) t.is(matchesWildcard(pattern, text), expected, pattern);
});

test("only listed subjects are admitted, whichever claim names the principal", (t) => {
  const mapping = { subjects: ["ads", "system:serviceaccount:prod:*"], principalClaim: "name" };
  t.like(outcome({ sub: "system:serviceaccount:prod:web", name: "web" }, mapping), { principal: "web", kind: "framework" });
  t.is(outcome({ sub: "stranger", name: "ads" }, mapping), "its subject 'stranger' is not listed in --jwt-subjects");
  t.is(outcome({ sub: ["ads"], name: "ads" }, mapping), "its subject 'ads' is not listed in --jwt-subjects");
});

test("the principal claim must be a printable string, and an email address must not be unverified", (t) => {
  const mapping = { principalClaim: "email" };
  t.like(outcome({ email: "eva@acme.example", email_verified: true }, mapping), { principal: "eva@acme.example" });
  t.is(outcome({}, mapping), "its claim email is missing");
  t.is(outcome({ email: ["a"] }, mapping), "its claim email is not a string");
  t.is(outcome({ email: "a@b", email_verified: "false" }, mapping), "its issuer has not verified the email address");
  t.regex(outcome({ email: "a\u001b[2J" }, mapping) as string, /unprintable/);
  t.is(outcome({}, { principalClaim: "constructor.name" }), "its claim constructor.name is missing");
});

test("the first matching rule sets the kind, and matching rules of that kind add roles and users", (t) => {
  const rules: ClaimRule[] = [
    { claim: "realm_access.roles", value: "cluster-admin", kind: "admin" },
    { claim: "groups", value: "/ads", kind: "framework", roles: ["ads"], users: ["web"] },
    { claim: "groups", value: "/staff/*", kind: "viewer", roles: ["%"] },
    { claim: "kubernetes.io.namespace", value: "batch", kind: "framework", roles: ["batch"] },
    { claim: "scope", value: "cluster.read", kind: "viewer" },
  ];
  t.like(outcome({ realm_access: { roles: ["x", "cluster-admin"] }, groups: ["/ads"] }, { rules }), { kind: "admin", roles: undefined });
  t.deepEqual(outcome({ groups: ["/staff/a", "/ads"], "kubernetes.io": { namespace: "batch" } }, { rules }), {
    principal: "eva",
    kind: "framework",
    roles: ["ads", "batch"],
    users: ["web"],
    isGuest: true,
  });
  t.like(outcome({ scope: "openid cluster.read" }, { rules }), { kind: "viewer" });
  t.like(outcome({ groups: "/ads", mesarch: { kind: "admin" } }, { rules }), { kind: "framework" });
  for (const claims of [{}, { groups: ["/ads2", { name: "/ads" }] }, { realm_access: null }, { mesarch: { kind: "admin" } }])
    t.is(outcome(claims, { rules }), "its claims match no rule of --jwt-claim-rules");
});

test("with a prefix a subject gets neither the frameworks, nor the role, nor the Unix user of the principal of that name", (t) => {
  const allowed = (mapping: ClaimMapping): boolean[] => {
    const caller = outcome({ sub: "postgres", name: "postgres" }, mapping);
    if (typeof caller === "string") throw new Error(caller);
    const requests = [
      ["killTask", { owner: "postgres" }],
      ["registerFramework", { roles: ["postgres"] }],
      ["runTask", { user: "postgres" }],
      ["runTask", { user: "nobody" }],
    ] as const;
    return requests.map(([action, about]) => denial({}, caller, action, about) === undefined);
  };
  t.deepEqual(allowed({}), [true, true, true, true]);
  t.deepEqual(allowed({ principalPrefix: "sso:" }), [false, false, false, true]);
  t.deepEqual(allowed({ principalClaim: "name" }), [true, true, false, true]);
  t.deepEqual(allowed({ rules: [{ claim: "sub", value: "*", kind: "framework" }] }), [true, true, false, true]);
});

test("an invalid rule is reported with its position", (t) => {
  const cases = [
    [{}, /^rules is missing/],
    [{ rules: [{ claim: "groups" }] }, /^rules\[0\]: value is missing/],
    [{ rules: [{ value: "a" }] }, /^rules\[0\]: claim is missing/],
    [{ rules: [{ claim: "groups", value: "a", kind: "master" }] }, /^rules\[0\]\.kind: must be one of/],
    [{ rules: [{ claim: "groups", value: "a", role: ["a"] }] }, /no member "role"/],
  ] as const;
  for (const [value, message] of cases) {
    const rules = readClaimRules(value);
    t.regex(rules.ok ? "" : rules.error, message);
  }
});
