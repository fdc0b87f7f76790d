/** The file of --sso, and what its rules give to the claims of a JWT. */
import test from "ava";
import { admitJob, admitPerson } from "../../../src/security/sso/admission.ts";
import { readSsoSettings } from "../../../src/security/sso/settings.ts";
import { GITHUB_PUSH, GITLAB_PUSH } from "../../support/fakes/ci-issuer.ts";
import { documentedSettings } from "../../support/teams-page.ts";

const { login, ci } = readSsoSettings(documentedSettings()).value;
const [github, gitlab] = ci;
const ANN = { sub: "1", email: "ann@example.com", email_verified: true };

const loginWith = (fields: object) => readSsoSettings({ login: { ...documentedSettings().login, ...fields } });
const ciWith = (fields: object) => readSsoSettings({ ci: [{ ...documentedSettings().ci[0], ...fields }] });
const ciRule = (claims: object, project = "shop") => ciWith({ rules: [{ claims, team: "shop", project }] });

test("1.14 groups map to teams and kinds, and the issuer names only the holder", (t) => {
  const grantFor = (groups: string[], team?: string) => admitPerson({ ...ANN, groups, mesarch: { kind: "admin" } }, login, team).value.grant;
  const holder = "ann@example.com";
  t.deepEqual(grantFor(["shop-developers"]), { kind: "framework", principal: "shop", holder });
  t.deepEqual(grantFor(["shop-support"]), { kind: "reader", principal: "shop", holder });
  t.deepEqual(grantFor(["shop-support", "shop-developers"]), { kind: "framework", principal: "shop", holder });
  t.deepEqual(grantFor(["shop-support", "platform"]), { kind: "admin", principal: "platform", holder });
  t.deepEqual(grantFor(["shop-support", "platform"], "shop"), { kind: "reader", principal: "shop", holder });
  t.deepEqual([login.lifeMs, github.lifeMs], [8 * 3_600_000, 15 * 60_000]);
});

test("1.14 a person gets only a team that a rule gives, and the refusal shows the tested claims", (t) => {
  const claims = { ...ANN, groups: ["shop-developers", "ads-developers"] };
  t.deepEqual(admitPerson(claims, login, undefined).value.alternatives, ["ads"]);
  t.is(admitPerson(claims, login, "platform").error, "no rule gives it the team 'platform', but only shop, ads");
  t.is(admitPerson({ ...ANN, groups: ["/platform"] }, login, undefined).error, 'its claims match no rule: {"groups":["/platform"]}');
  t.is(admitPerson(ANN, login, undefined).error, 'its claims match no rule: {"groups":[]}');
  t.is(admitPerson({ ...claims, azp: "wiki" }, login, undefined).error, "it was issued to another client");
});

test("1.14 an unverified email address neither names a holder nor matches a rule", (t) => {
  const unverified = { ...ANN, email_verified: false, groups: ["platform"] };
  t.regex(admitPerson(unverified, login, undefined).error, /not verified/);
  const byDomain = loginWith({ "holder-claim": "sub", rules: [{ claims: { email: "*@example.com" }, team: "staff", kind: "viewer" }] }).value.login;
  t.deepEqual(admitPerson(ANN, byDomain, undefined).value.grant, { kind: "viewer", principal: "staff", holder: "1" });
  t.regex(admitPerson(unverified, byDomain, undefined).error, /match no rule/);
});

test("1.14 a holder's name is printable and bounded", (t) => {
  for (const email of [undefined, "", 7, "ann\u001b[2J", "a".repeat(255)]) t.false(admitPerson({ email, groups: "platform" }, login, undefined).ok);
});

test("1.14 the manual's rule for GitHub admits only a push to the repository's main branch", (t) => {
  const project = { id: "/shop", owner: "shop" };
  t.deepEqual(admitJob(GITHUB_PUSH, github, "shop").value.grant, { kind: "deployer", principal: "github", holder: "github:ann", project });
  const others = [{ repository_id: "7402" }, { ref: "refs/heads/main-2" }, { ref: "refs/tags/main" }, { event_name: "pull_request_target" }];
  for (const other of others) t.regex(admitJob({ ...GITHUB_PUSH, ...other }, github, undefined).error, /match no rule/);
  t.regex(admitJob(GITHUB_PUSH, github, "ads").error, /no rule gives it the project '\/ads'/);
});

test("1.14 the manual's rule for GitLab admits only the project's protected main branch", (t) => {
  t.like(admitJob(GITLAB_PUSH, gitlab, undefined).value.grant, { holder: "gitlab:dan", project: { id: "/ads", owner: "ads" } });
  for (const other of [{ project_id: "22030" }, { ref: "draft" }, { ref_type: "tag" }, { ref_protected: "false" }])
    t.regex(admitJob({ ...GITLAB_PUSH, ...other }, gitlab, undefined).error, /match no rule/);
});

test("a rule for CI must name the repository or its owner", (t) => {
  for (const claims of [{ ref: "refs/heads/main" }, { sub: "repo:*" }, { sub: "repo:acme*" }, { repository: "*/shop" }, { repository_id: "7*" }])
    t.regex(ciRule(claims).error, /^ci\[0\]\.rules\[0\]: it would admit the jobs of strangers/);
  for (const claims of [{ sub: "repo:acme/*" }, { sub: "organization:acme:*" }, { namespace_id: 72 }]) t.true(ciRule(claims).ok);
});

test("a mistake in the file is refused with its place", (t) => {
  const { ci: both } = documentedSettings();
  const mistakes = [
    [loginWith({ issuer: "http://sso.example" }), /^login\.issuer: must be an https URL/],
    [loginWith({ "client-id": null }), /^login: client-id is missing/],
    [loginWith({ lifetime: "30day" }), /^login\.lifetime: must be a duration between/],
    [loginWith({ rules: [{ team: "shop" }] }), /^login\.rules\[0\]: claims is missing/],
    [loginWith({ rules: [{ claims: { groups: "a", tenant: null }, team: "shop" }] }), /tenant has no value/],
    [loginWith({ rules: [{ claims: "groups", team: "shop" }] }), /claims: must be an object/],
    [loginWith({ rules: [{ claims: { groups: "a" } }] }), /team is missing/],
    [loginWith({ rules: [{ claims: { groups: "a" }, team: "a", kind: "master" }] }), /kind: must be one of/],
    [ciWith({ audience: "" }), /^ci\[0\]: audience is missing/],
    [ciRule({ repository: "acme/shop" }, "/"), /project: must be the name of a project/],
    [ciRule({ repository: "acme/shop" }, "shop/.."), /project: must be the name of a project/],
    [readSsoSettings({ ci: [both[0], { ...both[1], name: "github" }] }), /two entries have the same name/],
  ];
  for (const [{ error }, expected] of mistakes) t.regex(error, expected);
});
