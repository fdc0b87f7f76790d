/** Browser sessions, as two masters authenticate them. */
import { execFile } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { promisify } from "node:util";
import test from "ava";
import { SESSION_LIFE_MS } from "../../src/core/model/browser/browser-api.ts";
import { authentication } from "../../src/security/authentication.ts";
import { CODE_LIFE_MS, SessionTokens, TOKEN_LIFE_MS } from "../../src/security/sessions/session-tokens.ts";
import { issueCertificate, newAuthority } from "../support/issue-certificate.ts";
import { ManualClock } from "../support/time/manual-clock.ts";
import { TestAuthority } from "../support/test-authority.ts";

const BOB = { kind: "framework", principal: "bob", roles: ["ads"], users: ["web"] } as const;
const [m1, m2, bob, agent] = await Promise.all(
  [{ kind: "master", principal: "m1" }, { kind: "master", principal: "m2" }, BOB, { kind: "agent", principal: "a" }].map((grant: any) =>
    issueCertificate(grant),
  ),
);
const basic = (name: string, password: string) => `Basic ${Buffer.from(`${name}:${password}`).toString("base64")}`;

function masters(materials: any[] = [m1, m2]) {
  const clock = new ManualClock(0, Date.now());
  const state: any = {
    materials,
    ended: { entries: [] },
    revocations: { version: { tokenGeneration: 0 }, entries: [] },
    passwords: new Map([["pat", { secret: "sesame", grant: { kind: "operator", principal: "pat", isGuest: true } }]]),
  };
  const [first, second] = materials.map((given, index) => {
    const common = { isRequired: true, clock, material: given && (() => state.materials[index]), credentials: () => state.passwords };
    const sessions = new SessionTokens({ ...common, ended: () => state.ended });
    const jwt = async (token: string) => (token === "jwt" ? ({ kind: "viewer", principal: "jay", isGuest: true } as const) : undefined);
    const callerOf = authentication({ ...common, tokens: [sessions.read, jwt], revocations: () => state.revocations });
    const identify = async (authorization?: string, cert?: string) =>
      callerOf({ authorization, distrust: undefined, certificate: cert === undefined ? undefined : new X509Certificate(cert).toLegacyObject() });
    return {
      sessions,
      identify,
      /** Waits out the cache of verified tokens. */
      use: (token: string) => (clock.advance(1_000), identify(`Bearer ${token}`)),
      logIn: async (authorization?: string, cert?: string) => sessions.issue(await identify(authorization, cert), authorization),
    };
  });
  return { clock, state, first, second };
}

const rejected = (message: RegExp) => ({ code: "unauthenticated", message });

test("another master accepts a session with exactly its owner's rights", async (t) => {
  const { first, second } = masters();
  const { token, lifeMs } = await first.logIn(undefined, bob.cert);
  t.is(lifeMs, TOKEN_LIFE_MS);
  t.like(await second.use(token), { ...BOB, session: { hasPassword: false } });
});

test("a token expires, and renewals keep the session until its end", async (t) => {
  const { clock, first, second } = masters();
  const original = (await first.logIn(undefined, bob.cert)).token;
  const open = await first.use(original);
  let [token, renewals] = [original, 0];
  for (let lifeMs = TOKEN_LIFE_MS; lifeMs === TOKEN_LIFE_MS; renewals++) {
    clock.advance(TOKEN_LIFE_MS - 5_000);
    ({ token, lifeMs } = (await (renewals % 2 === 0 ? second : first).logIn(`Bearer ${token}`)) as any);
  }
  t.is(renewals, SESSION_LIFE_MS / TOKEN_LIFE_MS);
  t.is((await first.use(token)).session!.id, open.session!.id);
  await t.throwsAsync(second.use(original), rejected(/expired/));
  clock.advance(TOKEN_LIFE_MS);
  await t.throwsAsync(second.logIn(`Bearer ${token}`), rejected(/expired/));
});

test("an open request lasts as long as its session is renewed, although its token starts no new one", async (t) => {
  const { clock, first } = masters();
  const { token } = await first.logIn(undefined, bob.cert);
  const open = await first.use(token);
  clock.advance(TOKEN_LIFE_MS / 2);
  await first.logIn(`Bearer ${token}`);
  clock.advance(TOKEN_LIFE_MS / 2);
  t.is(open.recheck!(), undefined);
  // That check has started to verify the token again.
  await setImmediate();
  t.is(open.recheck!(), undefined);
  await t.throwsAsync(first.use(token), rejected(/expired/));
  clock.advance(TOKEN_LIFE_MS / 2);
  t.regex(open.recheck!()!.message, /expired/);
});

test("a session does not outlive the certificate of its login", async (t) => {
  const { first } = masters();
  const caller = await first.identify(undefined, bob.cert);
  const credential = { ...caller.credential!, expiresMs: Date.now() + 60_000 };
  const { token } = await first.sessions.issue({ ...caller, credential }, undefined);
  t.is((await first.use(token)).session!.endsMs, credential.expiresMs);
});

test("a logout, a revocation or the removal of a CA ends a session and its open requests", async (t) => {
  const revocation = (entry: object) => ({ version: { tokenGeneration: 0 }, entries: [{ id: "", principal: "", stamp: 1, ...entry }] });
  const endings: [(state: any, caller: any) => void, RegExp][] = [
    [(state, { session }) => (state.ended = { entries: [{ id: session.id }] }), /logging out/],
    [(state, { credential }) => (state.revocations = revocation({ id: credential.id })), /was revoked/],
    [(state) => (state.revocations = revocation({ principal: "bob" })), /principal 'bob'/],
  ];
  for (const [end, message] of endings) {
    const { state, first, second } = masters();
    const { token } = await first.logIn(undefined, bob.cert);
    const open = await second.use(token);
    end(state, open);
    t.regex(open.recheck!()!.message, message);
    await t.throwsAsync(second.logIn(`Bearer ${token}`), rejected(message));
  }
  const earlier = await newAuthority();
  const { state, first } = masters([{ ...m1, ca: m1.ca + earlier.trusted }]);
  const { token } = await first.logIn(undefined, bob.cert);
  state.materials = [m1];
  await t.throwsAsync(first.use(token), rejected(/CA was removed/));
});

test("a master that has not read the registry accepts no session, and does not call it invalid", async (t) => {
  const { state, first, second } = masters();
  const { token } = await first.logIn(basic("pat", "sesame"));
  state.ended = undefined;
  await t.throwsAsync(second.use(token), { code: "unavailable" });
});

test("a session with a password works without TLS, follows the credentials file, and ends with the password", async (t) => {
  const { state, first, second } = masters([undefined, undefined]);
  const { token } = await first.logIn(basic("pat", "sesame"));
  t.like(await second.use(token), { kind: "operator", principal: "pat", isGuest: true, session: { hasPassword: true } });
  t.notRegex(Buffer.from(token.split(".")[1], "base64url").toString(), /sesame/);
  state.passwords = new Map([["pat", { secret: "sesame", grant: { kind: "viewer", principal: "pat", isGuest: true } }]]);
  t.like(await second.use(token), { kind: "viewer" });
  state.passwords = new Map([["pat", { ...state.passwords.get("pat"), secret: "sesame " }]]);
  await t.throwsAsync(second.use(token), rejected(/password has changed/));
  state.passwords = new Map();
  await t.throwsAsync(first.use(token), rejected(/not valid/));
});

test("the JWT of another issuer is returned as it is", async (t) => {
  t.deepEqual(await masters().first.logIn("Bearer jwt"), { token: "jwt" });
});

test("only a master of this cluster can sign a session, and no claim can be changed", async (t) => {
  const foreign = await issueCertificate({ kind: "master", principal: "m1" }, Date.now(), await newAuthority());
  const expired = await issueCertificate({ kind: "master", principal: "m1" }, Date.now() - 40 * 86_400_000);
  const { first } = masters();
  const owner = await first.identify(undefined, bob.cert);
  for (const signer of [bob, agent, expired, { ...foreign, ca: m1.ca }, { ...m1, key: agent.key }]) {
    const { token } = await masters([signer]).first.sessions.issue(owner, undefined);
    await t.throwsAsync(first.use(token), rejected(/not valid/));
  }
  for (const { token } of [await first.logIn(undefined, bob.cert), await first.logIn(basic("pat", "sesame"))]) {
    const [prefix, body, signature] = token.split(".");
    const claims = JSON.parse(Buffer.from(body, "base64url").toString());
    const changes = [{ grant: "mesarch:admin/pat" }, { expiresMs: claims.expiresMs + 1 }, { credential: null }, { grant: 5 }, { id: ["x"] }];
    const changed = changes.map((change) =>
      [prefix, Buffer.from(JSON.stringify({ ...claims, ...change })).toString("base64url"), signature].join("."),
    );
    for (const forged of [...changed, `${prefix}.${body}.`, `${prefix}.${body}`, `${token}.`, `${prefix}.bnVsbA.x~y`, `${prefix}.${body}.x~y`]) {
      await t.throwsAsync(first.use(forged), rejected(/not valid/));
    }
  }
});

for (const key of ["rsa:2048", "ed25519"]) {
  test(`a master with an ${key} certificate of another CA signs sessions`, async (t) => {
    await using ca = await TestAuthority.create();
    const subject = ["-subj", "/OU=master/CN=m1", "-addext", "basicConstraints=CA:FALSE", "-CA", "ca.pem", "-CAkey", "ca.key"];
    const request = ["req", "-x509", "-newkey", key, "-nodes", "-days", "2", ...subject, "-out", "m.pem", "-keyout", "m.key"];
    await promisify(execFile)("openssl", request, { cwd: ca.directory });
    const read = (name: string) => readFile(join(ca.directory, name), "utf8");
    const material = { key: await read("m.key"), cert: await read("m.pem"), ca: ca.pem };
    const { first, second } = masters([material, { ...m2, ca: ca.pem }]);
    t.like(await second.use((await first.logIn(undefined, bob.cert)).token), BOB);
  });
}

/** Returns the material of a master whose certificate comes from an intermediate CA that is valid for one day. */
async function masterBelowIntermediate(ca: TestAuthority) {
  const issue = (name: string, issuer: string, subject: string, days: number, isCa: boolean) => {
    const key = ["-newkey", "ed25519", "-nodes", "-keyout", `${name}.key`, "-out", `${name}.pem`];
    const signer = ["-CA", `${issuer}.pem`, "-CAkey", `${issuer}.key`];
    const fields = ["-subj", subject, "-days", String(days), "-addext", `basicConstraints=CA:${isCa ? "TRUE" : "FALSE"}`];
    return promisify(execFile)("openssl", ["req", "-x509", ...key, ...signer, ...fields], { cwd: ca.directory });
  };
  await issue("sub", "ca", "/CN=intermediate", 1, true);
  await issue("m", "sub", "/OU=master/CN=m1", 5, false);
  const [key, own, intermediate] = await Promise.all(["m.key", "m.pem", "sub.pem"].map((name) => readFile(join(ca.directory, name), "utf8")));
  return { material: { key, cert: own + intermediate, ca: ca.pem }, intermediate: new X509Certificate(intermediate) };
}

test("an intermediate CA signs for masters only until it expires", async (t) => {
  await using ca = await TestAuthority.create();
  const { material } = await masterBelowIntermediate(ca);
  const { clock, first, second } = masters([material, { ...m2, ca: ca.pem }]);
  const owner = await first.identify(undefined, bob.cert);
  const logIn = async () => (await first.sessions.issue({ ...owner, credential: { ...owner.credential!, expiresMs: 2 ** 50 } }, undefined)).token;
  t.like(await second.use(await logIn()), BOB);
  clock.advance(2 * 86_400_000);
  // The first attempt finds the chain in the cache, and the second one verifies it again.
  for (const verifier of [second, first]) await t.throwsAsync(verifier.use(await logIn()), rejected(/not valid/));
});

test.serial("a key that no trusted CA has certified is never used, because it may be slow", async (t) => {
  await using ca = await TestAuthority.create();
  const { material, intermediate } = await masterBelowIntermediate(ca);
  const { first, second } = masters([material, m2]);
  const { token } = await first.logIn(undefined, bob.cert);
  const { verify } = X509Certificate.prototype;
  t.teardown(() => void (X509Certificate.prototype.verify = verify));
  let uses = 0;
  X509Certificate.prototype.verify = function (key) {
    if (key.equals(intermediate.publicKey)) uses++;
    return verify.call(this, key);
  };
  await t.throwsAsync(second.use(token), rejected(/not valid/));
  t.is(uses, 0);
  t.like(await first.use(token), BOB);
  t.is(uses, 1);
});

test("a login code works once, for two minutes, and a session cannot create one", async (t) => {
  const { clock, first } = masters();
  const { sessions } = first;
  const owner = await first.identify(undefined, bob.cert);
  const create = async () => (await sessions.createCode(owner, undefined)).code;
  const [used, late] = [await create(), await create()];
  const caller = await first.use(sessions.redeem(used).token);
  t.like(caller, BOB);
  t.throws(() => sessions.redeem(used), rejected(/has been used/));
  await t.throwsAsync(sessions.createCode(caller, undefined), { code: "refused" });
  clock.advance(CODE_LIFE_MS);
  t.throws(() => sessions.redeem(late), rejected(/expired/));
});

test("the codes of one principal displace only its own", async (t) => {
  const { sessions, identify } = masters().first;
  const other = await sessions.createCode(await identify("Bearer jwt"), "Bearer jwt");
  const owner = await identify(undefined, bob.cert);
  const codes = [];
  for (let i = 0; i < 11; i++) codes.push((await sessions.createCode(owner, undefined)).code);
  t.throws(() => sessions.redeem(codes[0]), rejected(/expired/));
  for (const code of [other.code, codes[1], codes[10]]) t.truthy(sessions.redeem(code).token);
});
