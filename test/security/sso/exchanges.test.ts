/** `mesarch login --sso` and `mesarch token exchange`, with a master's identity service and real issuers on loopback. */
import { X509Certificate } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { serveIdentities } from "../../../src/api/grpc/identity-service.ts";
import { openServer } from "../../../src/api/grpc/listen.ts";
import { runCli } from "../../../src/cli/program.ts";
import { startSingleSignOn } from "../../../src/cli/security/load-sso.ts";
import { readGrant } from "../../../src/core/model/access/caller.ts";
import { HOLDER_PREFIX } from "../../../src/core/model/access/revocations.ts";
import { authentication } from "../../../src/security/authentication.ts";
import { Authority, claimsOf } from "../../../src/security/authority.ts";
import { ClusterAuthority } from "../../../src/security/cluster-authority.ts";
import { certificateInfo } from "../../../src/security/credential-info.ts";
import { enrolByToken, renew } from "../../../src/security/enrolment.ts";
import { loadIdentity, saveIdentity } from "../../../src/security/identity-file.ts";
import { SessionTokens } from "../../../src/security/sessions/session-tokens.ts";
import { exchangeToken, logIn } from "../../../src/security/sso/client.ts";
import { StoredIdentity } from "../../../src/security/stored-identity.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { CiIssuer, GITHUB_PUSH } from "../../support/fakes/ci-issuer.ts";
import { memoryIo } from "../../support/fakes/memory-io.ts";
import { PeopleIssuer } from "../../support/fakes/people-issuer.ts";
import { confirmLogin, linkIn } from "../../support/login-browser.ts";
import { documentedSettings } from "../../support/teams-page.ts";
import { eventually } from "../../support/time/eventually.ts";

const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];
const KEY_FILE = "a key file";
const ANN = { sub: "1", aud: "mesarch", email: "ann@example.com", groups: ["platform"] };
const JOB = { ...GITHUB_PUSH, aud: "mesarch-production" };
const quiet = { info: () => {}, warn: () => {} };

let record;
let people: PeopleIssuer;
/** It signs any claims, so it also stands in for the issuer of people. */
let signer: CiIssuer;

test.before(async () => {
  const accounts = { bob: ["shop-developers", "ads-developers"], eve: ["guests"] };
  [record, people, signer] = await Promise.all([Authority.next(undefined, KEY_FILE, Date.now()), PeopleIssuer.start(accounts), CiIssuer.start()]);
});

test.after.always(() => [people, signer].forEach((each) => each?.[Symbol.dispose]()));

const settingsFor = (login = signer.url, ci = signer.url) => ({
  login: documentedSettings({ login }).login,
  ci: documentedSettings({ github: ci }).ci.slice(0, 1),
});

async function openMaster(t, settings = settingsFor(), policy = {}) {
  const HOME = mkdtempSync(join(tmpdir(), "mesarch-sso-"));
  const [file, caFile] = [join(HOME, "sso.yaml"), join(HOME, "ca.pem")];
  const state = { aheadMs: 0, older: [], revocations: { version: { stamp: 0, tokenGeneration: 0 }, entries: [] }, audited: [], reload: () => {} };
  writeFileSync(file, JSON.stringify(settings));
  const sso = await startSingleSignOn(file, {
    log: quiet,
    onHangup: (reload) => (state.reload = reload),
    clock: { after: () => () => {}, now: Date.now, wall: Date.now },
  });
  const clock = { ...systemClock, wall: () => Date.now() + state.aheadMs };
  const authority = new ClusterAuthority({ keyFile: KEY_FILE, master: "m1", hosts: ["127.0.0.1"], policy, sso, clock, log: quiet });
  authority.attach({ current: () => record, isLeading: false, revocations: () => state.revocations, mastersWithoutLogins: () => state.older });
  authority.check();
  await authority.ready;
  const material = () => authority.material();
  const callerOf = authentication({ isRequired: true, tokens: [(token) => authority.read(token)], clock });
  const audit = (caller) => (what, on) => state.audited.push({ principal: caller.principal, what, on });
  const server = await openServer("127.0.0.1:0", { tls: { material }, callerOf }, (each) => serveIdentities(each, authority, undefined, audit));
  t.teardown(() => (server.close(), authority[Symbol.dispose](), sso[Symbol.dispose](), rmSync(HOME, { recursive: true })));
  writeFileSync(caFile, material().ca);
  const cluster = { masters: [`127.0.0.1:${server.port}`], ca: material().ca, timeoutMs: 0 };
  return {
    ...{ HOME, file, caFile, state, authority, cluster, clock },
    flags: [`--masters=${cluster.masters}`, `--ca=${caFile}`],
    logIn: async (claims = {}) => (await logIn(cluster, await signer.jwt({ ...ANN, ...claims }), undefined)).identity,
    callerOf: ({ chain }) => callerOf({ certificate: new X509Certificate(chain).toLegacyObject() }),
    revoke: (holder: string, stamp: number) =>
      (state.revocations = { version: { stamp, tokenGeneration: 0 }, entries: [{ id: HOLDER_PREFIX + holder, principal: "", stamp }] }),
  };
}

async function logInAs(account: string, HOME: string, ...flags: string[]) {
  const io = memoryIo({ HOME });
  const exited = runCli(["login", "--sso", ...flags], io);
  const link = await eventually("the link", () => linkIn(io.err()) ?? Promise.reject(new Error(io.err())));
  await confirmLogin(link, { login: account, password: "any" });
  return { code: await exited, err: io.err(), identity: loadIdentity(join(HOME, ".config/mesarch/identity.pem")) };
}

test("1.14 the device flow gives a certificate for 8 hours, and the next login needs no option", async (t) => {
  const { HOME, flags, state } = await openMaster(t, settingsFor(people.url));
  const { code, err, identity } = await logInAs("bob", HOME, ...flags);
  t.is(code, 0, err);
  t.regex(err, /confirm the code [A-Z-]{9}:[^]*also log in for ads\nlogged in as framework shop, held by bob@example.com; .* is valid until 2/);
  t.deepEqual(identity.grant, { kind: "framework", principal: "shop", holder: "bob@example.com", endsMs: identity.until });
  t.true(Math.abs(identity.until - Date.now() - 8 * HOUR) < 5 * MINUTE);
  const { id } = certificateInfo(new X509Certificate(identity.chain).toLegacyObject());
  t.like(state.audited, [{ principal: "shop", what: "log in", on: { holder: "bob@example.com", credential: id } }]);
  t.is((await logInAs("bob", HOME, "--team=ads")).identity.grant.principal, "ads");

  const refused = await logInAs("eve", HOME);
  t.like(refused, { code: 4, identity: { grant: { principal: "ads" } } });
  t.regex(refused.err, /match no rule: \{"groups":\["guests"\]\}/);
});

test("a login explains an issuer that is down or does not know the client", async (t) => {
  const stopped = await CiIssuer.start();
  stopped[Symbol.dispose]();
  const unknown = { login: { ...settingsFor(people.url).login, "client-id": "other" } };
  for (const [settings, code, message] of [
    [settingsFor(stopped.url), 2, /cannot be used: .*ECONNREFUSED[^]*Existing logins keep working.*mesarch token create/],
    [settingsFor(signer.url), 4, /does not offer the device flow/],
    [unknown, 4, /refused the client 'other'[^]*must be public/],
    [{ ci: [] }, 4, /has no issuer for logins/],
  ]) {
    const { HOME, flags } = await openMaster(t, settings);
    const io = memoryIo({ HOME });
    t.is(await runCli(["login", "--sso", ...flags], io), code, io.err());
    t.regex(io.err(), message);
  }
});

test("no JWT is sent to a master that the CA does not verify", async (t) => {
  const { HOME, cluster, state } = await openMaster(t);
  const { trusted: ca } = await Authority.open(await Authority.next(undefined, KEY_FILE, Date.now()), KEY_FILE);
  await t.throwsAsync(exchangeToken({ ...cluster, ca }, await signer.jwt(JOB), undefined), { message: /another CA issued it/ });
  t.deepEqual(state.audited, []);
  for (const command of [
    ["login", "--sso"],
    ["token", "exchange"],
  ]) {
    const io = memoryIo({ HOME });
    t.is(await runCli([...command, `--masters=${cluster.masters}`], io), 64);
    t.regex(io.err(), /--ca is required/);
  }
});

test("1.14 only a recent JWT of the right issuer and audience is exchanged", async (t) => {
  const master = await openMaster(t);
  using stranger = await CiIssuer.start();
  const now = Math.floor(Date.now() / 1_000);
  const exchanges = [
    { exchange: logIn, claims: ANN, ofOtherKind: JOB },
    { exchange: exchangeToken, claims: JOB, ofOtherKind: ANN },
  ];
  for (const { exchange, claims, ofOtherKind } of exchanges) {
    const cases = [
      [signer.jwt({ ...claims, aud: "another" }), /claim aud is not valid/],
      [signer.jwt(ofOtherKind), /claim aud is not valid/],
      [signer.jwt({ ...claims, iss: stranger.url }), /claim iss is not valid|is not a CI system/],
      [stranger.jwt({ ...claims, iss: signer.url }), /it is not valid/],
      [signer.jwt({ ...claims, iat: now - 720 }), /issued too long ago/],
      [signer.jwt({ ...claims, iat: now + 600 }), /in the future/],
      [signer.jwt({ ...claims, iat: undefined }), /iat is missing/],
      [signer.jwt({ ...claims, exp: now - 120 }), /has expired/],
      ["null", /not a JWT/],
    ];
    for (const [jwt, message] of cases) await t.throwsAsync(exchange(master.cluster, await jwt), { code: "unauthenticated", message });
  }
  t.deepEqual(master.state.audited, []);
});

test("1.14 no renewal, session or own token outlives a login", async (t) => {
  const master = await openMaster(t);
  const identity = await master.logIn();
  const admin = master.callerOf(identity);
  const { masters } = master.cluster;
  master.state.aheadMs = 7 * HOUR;
  t.is((await renew(masters, identity)).until, identity.until);

  const sessions = new SessionTokens({ clock: master.clock, material: () => master.authority.material(), ended: () => ({ entries: [] }) });
  t.is((await sessions.read((await sessions.issue(admin, undefined)).token)).session.endsMs, identity.until);

  const own = ["admin/platform", "admin/ann%40example.com", "framework/shop?holder=ann%40example.com", `admin/platform?ends=${Date.now() + 9 * DAY}`];
  const tokens = await Promise.all(own.map((grant) => master.authority.createToken(admin, `mesarch:${grant}`, 30 * DAY)));
  for (const token of tokens) t.is(claimsOf(token).until, identity.until);
  // The last two are for `mesarch run` and for a drill.
  const brief = [
    await master.authority.createToken(admin, "mesarch:framework/platform", MINUTE),
    await master.authority.createDrillToken(admin, "root"),
  ];
  for (const token of [...tokens, ...brief])
    t.like(await enrolByToken(masters, token), { until: identity.until, grant: { holder: "ann@example.com" } });
  const derived = master.callerOf(await enrolByToken(masters, tokens[0]));
  t.is(claimsOf(await master.authority.createToken(derived, "mesarch:admin/platform", DAY)).until, identity.until);

  master.state.aheadMs = identity.until + 1_000 - Date.now();
  await t.throwsAsync(master.authority.read(tokens[0]), { code: "unauthenticated", message: /expired/ });
  await t.throwsAsync(renew(masters, identity), { message: /expired/ });
});

test("1.14 the credentials of agents, CI and other people outlive the admin's login", async (t) => {
  const master = await openMaster(t);
  const identity = await master.logIn();
  const others = ["agent/", "framework/shop", "admin/platform?holder=bob", "deployer/platform?project=%2Fa&owner=a"];
  for (const grant of others) {
    const token = await master.authority.createToken(master.callerOf(identity), `mesarch:${grant}`, 2 * DAY);
    t.true(claimsOf(token).until > identity.until + DAY, grant);
    if (!grant.startsWith("deployer")) t.true((await enrolByToken(master.cluster.masters, token)).until > identity.until + 20 * DAY, grant);
  }
});

test("a client does not try to renew a login, and reports when it has ended", async (t) => {
  const master = await openMaster(t);
  const [path, identity] = [join(master.HOME, "ann.pem"), await master.logIn()];
  await saveIdentity(path, identity);
  const at = (ms: number) => new StoredIdentity({ path, masters: () => master.cluster.masters, clock: { after: () => {}, wall: () => ms } });
  await at(identity.until - MINUTE).settled();
  t.is(loadIdentity(path).chain, identity.chain);
  t.like(
    t.throws(() => at(identity.until), { message: /^your login ended at 2/ }),
    { remedy: "Run mesarch login --sso." },
  );
});

test("1.14 a JWT from before a revocation gives nothing, and a later one does", async (t) => {
  const master = await openMaster(t);
  const iat = Math.floor(Date.now() / 1_000) - 100;
  const revoked = { code: "unauthenticated", message: /issued before its holder or team was revoked/ };
  master.revoke("ann@example.com", (iat + 50) * 1_000);
  await t.throwsAsync(master.logIn({ iat }), revoked);
  t.truthy(await master.logIn({ iat, email: "bob@example.com" }));
  t.is(master.callerOf(await master.logIn()).credential.stamp, (iat + 50) * 1_000);
  master.revoke("github:ann", (iat + 50) * 1_000);
  await t.throwsAsync(exchangeToken(master.cluster, await signer.jwt({ ...JOB, iat })), revoked);
  // A leader's clock was once ahead.
  master.revoke("ann@example.com", Date.now() + 400 * DAY);
  t.truthy(await master.logIn());
});

test("1.14 there is no login while an older master could renew it, nor as a trusted framework", async (t) => {
  const master = await openMaster(t, settingsFor(), { trustedFrameworks: new Map([["services", "ads"]]) });
  await t.throwsAsync(master.logIn({ groups: ["ads-developers"] }), { code: "refused", message: /name of a trusted framework/ });
  master.state.older = ["m2"];
  await t.throwsAsync(master.logIn(), { code: "refused", message: /master m2 is too old/ });
});

test("1.14 a CI job gets a deploy token for 15 minutes, which gets no certificate", async (t) => {
  const { HOME, flags, authority, cluster, state } = await openMaster(t);
  const io = memoryIo({ HOME });
  const jwt = await signer.jwt(JOB);
  io.stdin.read = async function* () {
    yield Buffer.from(`${jwt}\n`);
  };
  t.is(await runCli(["token", "exchange", ...flags], io), 0, io.err());
  const token = io.out().trim();
  t.like(await authority.read(token), { kind: "deployer", principal: "github", holder: "github:ann", project: { id: "/shop", owner: "shop" } });
  await t.throwsAsync(enrolByToken(cluster.masters, token), { code: "refused" });
  state.aheadMs = 15 * MINUTE;
  await t.throwsAsync(authority.read(token), { message: /expired/ });
  t.true(readGrant(claimsOf(token).grant).endsMs > Date.now() + 10 * MINUTE);
});

test("a master that has the keys needs no issuer, and the client passes over one that has none", async (t) => {
  const issuer = await CiIssuer.start();
  const settings = settingsFor(issuer.url, issuer.url);
  const [early, jwt] = [await openMaster(t, settings), await issuer.jwt(JOB)];
  await exchangeToken(early.cluster, jwt);
  issuer[Symbol.dispose]();
  const late = await openMaster(t, settings);
  await t.throwsAsync(exchangeToken(late.cluster, jwt), { code: "unavailable", message: /cannot load the keys of http/ });
  t.truthy((await exchangeToken({ ...late.cluster, masters: [...late.cluster.masters, ...early.cluster.masters] }, jwt)).token);
});

test("an edit of the file applies without a restart", async (t) => {
  const master = await openMaster(t, { ci: [] });
  await t.throwsAsync(master.logIn(), { code: "refused" });
  writeFileSync(master.file, JSON.stringify(settingsFor()));
  master.state.reload();
  t.is((await eventually("a login", () => master.logIn())).grant.kind, "admin");
});
