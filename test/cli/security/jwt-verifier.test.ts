/** The --jwt-… options, against a key server on loopback. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { exportJWK, generateKeyPair, type JWTPayload, SignJWT } from "jose";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { startJwtVerifier } from "../../../src/cli/security/jwt-verifier.ts";
import { agentOptions } from "../../../src/cli/config/agent-options.ts";
import { compile } from "../../../src/cli/config/compile.ts";
import { checkSecurity } from "../../../src/cli/config/security-options.ts";
import { ForeignTokens } from "../../../src/security/foreign-tokens.ts";
import { Collector } from "../../support/collector.ts";

/** Its key and its tokens have no `kid`. */
async function signer() {
  const { privateKey, publicKey } = await generateKeyPair("ES256");
  const token = (claims: JWTPayload = {}): Promise<string> =>
    new SignJWT({ iss: "https://sso.example", aud: "mesarch", sub: "ads", exp: Date.now() / 1000 + 3_600, ...claims })
      .setProtectedHeader({ alg: "ES256" })
      .sign(privateKey);
  return { jwk: await exportJWK(publicKey), token };
}

function temporaryFile(t: ExecutionContext, content: string): string {
  const directory = mkdtempSync(join(tmpdir(), "jwt-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, "file"), content);
  return join(directory, "file");
}

async function start(t: ExecutionContext, options: Parameters<typeof startJwtVerifier>[0], readDefaults = () => ({})) {
  const warnings = new Collector<string>();
  const verifier = await startJwtVerifier(options, { log: { info: () => {}, warn: warnings.add }, onHangup: () => {} }, readDefaults);
  t.teardown(() => verifier[Symbol.dispose]());
  return { verifier, warnings };
}

test("a token must name a listed issuer and a listed audience", async (t) => {
  const { jwk, token } = await signer();
  const jwtKeys = temporaryFile(t, JSON.stringify({ keys: [jwk] }));
  const { verifier, warnings } = await start(t, {
    jwtKeys,
    jwtIssuer: ["https://old.example", "https://sso.example"],
    jwtAudience: ["a", "api://b"],
  });
  t.is((await verifier.read(await token({ aud: ["other", "api://b"] })))?.principal, "ads");
  const rejected = [
    [{ aud: "a", iss: "https://sso.example/other" }, /iss is not valid: it is not listed in --jwt-issuer/],
    [{ aud: "a", iss: undefined }, /iss is missing/],
    [{ aud: "mesarch" }, /aud is not valid: it is not listed in --jwt-audience/],
    [{ aud: "a", nbf: Date.now() / 1000 + 600 }, /compare the clocks/],
  ] as const;
  for (const [claims, message] of rejected) await t.throwsAsync(verifier.read(await token(claims)), { code: "unauthenticated", message });
  t.deepEqual(warnings.items, []);
});

test("1.12 names get a prefix in a new cluster, stay as they are in an older one, and wait until the cluster is known", async (t) => {
  const { jwk, token } = await signer();
  const options = { jwtKeys: temporaryFile(t, JSON.stringify({ keys: [jwk] })), jwtIssuer: ["https://sso.example"] };
  const read = async (defaults, jwtPrincipalPrefix) =>
    (await start(t, { ...options, jwtPrincipalPrefix }, () => defaults)).verifier.read(await token());
  t.like(await read({ prefixesJwts: true, separatesUsers: true }), { principal: "jwt:ads", users: ["mesarch-t-jwt_3a_ads"] });
  t.like(await read({}), { principal: "ads", users: undefined });
  t.like(await read({ prefixesJwts: true }, "none"), { principal: "ads" });
  t.like(await read(undefined, "sso:"), { principal: "sso:ads" });
  await t.throwsAsync(read(undefined), { code: "unavailable" });
});

test("a daemon with keys for JWTs needs an issuer", (t) => {
  for (const flags of [{ jwtKeys: "/keys" }, { jwtKeys: "/keys", jwtIssuer: "," }])
    t.throws(() => compile(agentOptions, { flags }, checkSecurity), { message: /jwt-keys requires jwt-issuer/ });
});

test("a token without kid is checked against each key, and makes the verifier fetch a new key", async (t) => {
  const [first, second, third, stranger] = await Promise.all([signer(), signer(), signer(), signer()]);
  let keys = [first.jwk];
  const clock = new ManualClock(0, Date.now());
  using verifier = new ForeignTokens({
    issuers: ["https://sso.example"],
    read: async () => JSON.stringify({ keys }),
    clock,
    log: { warn: () => {} },
  });
  await verifier.start();
  for (const next of [second, third]) {
    keys = [...keys, next.jwk];
    clock.advance(10_000);
    await verifier.read(await first.token());
    t.is((await verifier.read(await next.token()))?.principal, "ads");
  }
  t.is((await verifier.read(await first.token()))?.principal, "ads");
  await t.throwsAsync(verifier.read(await third.token({ exp: 1 })), { message: /it has expired/ });
  await t.throwsAsync(verifier.read(await stranger.token()), { code: "unauthenticated", message: /not signed by a known key/ });
});

test("keys are fetched from a server that requires application/jwk-set+json and a bearer token that rotates", async (t) => {
  const { jwk, token } = await signer();
  const server = createServer(({ headers }, response) => {
    const status = headers.authorization !== "Bearer current" ? 401 : headers.accept?.includes("application/jwk-set+json") === true ? 200 : 406;
    response.writeHead(status, { "content-type": "application/jwk-set+json" }).end(status === 200 ? JSON.stringify({ keys: [jwk] }) : "");
  });
  await new Promise<void>((resolve) => void server.listen(0, "127.0.0.1", resolve));
  t.teardown(() => void server.close().closeAllConnections());
  const jwtKeys = `http://127.0.0.1:${(server.address() as AddressInfo).port}/openid/v1/jwks`;
  const jwtKeysTokenFile = temporaryFile(t, "outdated\n");
  const { verifier, warnings } = await start(t, { jwtKeys, jwtKeysTokenFile, jwtIssuer: ["https://sso.example"] });
  await warnings.until("a warning", ({ length }) => length > 0);
  t.regex(warnings.items[0]!, /status 401: it needs a valid bearer token in --jwt-keys-token-file$/);
  writeFileSync(jwtKeysTokenFile, "current\n");
  await verifier.start();
  t.is((await verifier.read(await token()))?.principal, "ads");

  writeFileSync(jwtKeysTokenFile, "two\nlines");
  const error = await t.throwsAsync(verifier.start(), { message: /must contain one token/ });
  t.notRegex(error.message, /lines/);
});

test("options for JWTs are refused where they would have no effect", (t) => {
  const problems = (flags: Record<string, string>): string[] => checkSecurity(compile(agentOptions, { flags }).values);
  t.deepEqual(problems({ jwtIssuer: "a", jwtSubjects: "b" }), ["jwt-issuer requires jwt-keys", "jwt-subjects requires jwt-keys"]);
  t.deepEqual(problems({ jwtKeys: "/keys", jwtIssuer: "a", jwtKeysTokenFile: "/token" }), ["jwt-keys-token-file requires a URL in jwt-keys"]);
  t.deepEqual(problems({ jwtKeys: "https://sso.example/keys", jwtKeysTokenFile: "/token", jwtIssuer: "a" }), []);
});
