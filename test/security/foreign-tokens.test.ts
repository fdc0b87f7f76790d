/** Tokens of an external issuer, including while the issuer's keys are unavailable. */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import test from "ava";
import { exportJWK, generateKeyPair, type JWTPayload, SignJWT } from "jose";
import { ManualClock } from "../support/time/manual-clock.ts";
import { ForeignTokens } from "../../src/security/foreign-tokens.ts";
import { fetchKeys } from "../../src/security/key-server.ts";
import { Collector } from "../support/collector.ts";

const HOUR = 3_600;

async function issuer(kid: string) {
  const { privateKey, publicKey } = await generateKeyPair("ES256");
  const jwk = { ...(await exportJWK(publicKey)), kid };
  const token = (claims: JWTPayload): Promise<string> =>
    new SignJWT({ iss: "sso", aud: "mesarch", sub: "ads", exp: Date.now() / 1000 + HOUR, ...claims })
      .setProtectedHeader({ alg: "ES256", kid })
      .sign(privateKey);
  return { jwk, token };
}

function tokensOf(read: () => Promise<string>) {
  const warnings = new Collector<string>();
  const clock = new ManualClock(0, Date.now());
  return { said: warnings, clock, tokens: new ForeignTokens({ issuers: ["sso"], read, clock, log: { warn: warnings.add } }) };
}

test("the subject is the principal, and the mesarch claim sets the kind, roles and users", async (t) => {
  const { jwk, token } = await issuer("a");
  const { tokens } = tokensOf(async () => JSON.stringify({ keys: [jwk] }));
  await tokens.start();
  t.deepEqual(await tokens.read(await token({})), { principal: "ads", kind: "framework", isGuest: true });
  t.deepEqual(await tokens.read(await token({ sub: "eva", mesarch: { kind: "operator", roles: ["%"], users: ["web"] } })), {
    principal: "eva",
    kind: "operator",
    roles: ["%"],
    users: ["web"],
    isGuest: true,
  });
  const refused: readonly (readonly [JWTPayload, RegExp])[] = [
    [{ aud: "another" }, /its claim aud is not valid/],
    [{ aud: undefined }, /its claim aud is missing/],
    [{ exp: undefined }, /its claim exp is missing/],
    [{ exp: 1 }, /it has expired/],
    [{ sub: "" }, /its sub claim is empty/],
    [{ mesarch: { kind: "master" } }, /kind: must be one of/],
    [{ mesarch: { role: "x" } }, /no member "role"/],
  ];
  for (const [claims, message] of refused)
    await t.throwsAsync(tokens.read(await token(claims)), { code: "unauthenticated", message }, String(message));
  t.is(await tokens.read("no.token"), undefined);
  const impostor = await issuer("a");
  await t.throwsAsync(tokens.read(await impostor.token({})), { code: "unauthenticated", message: /it is not valid/ });
});

test("a key set that starts with a byte order mark is accepted", async (t) => {
  const { jwk, token } = await issuer("a");
  const { tokens } = tokensOf(async () => `\ufeff${JSON.stringify({ keys: [jwk] })}`);
  await tokens.start();
  t.is((await tokens.read(await token({})))?.principal, "ads");
});

test("a hanging key server does not delay tokens with a known key; a new key is fetched on first use", async (t) => {
  const [old, next] = [await issuer("old"), await issuer("next")];
  let keySet: Promise<string> = Promise.resolve(JSON.stringify({ keys: [old.jwk] }));
  let fetches = 0;
  const {
    tokens,
    clock,
    said: warnings,
  } = tokensOf(() => {
    fetches += 1;
    return keySet;
  });
  await tokens.start();
  clock.advance(60_000);
  const hanging = Promise.withResolvers<string>();
  keySet = hanging.promise;
  const waiting = [tokens.read(await next.token({})), tokens.read(await next.token({ sub: "web" }))];
  t.is((await tokens.read(await old.token({})))?.principal, "ads");
  hanging.resolve(JSON.stringify({ keys: [next.jwk] }));
  t.deepEqual(
    (await Promise.all(waiting)).map((each) => each?.principal),
    ["ads", "web"],
  );
  t.is(fetches, 2, "both callers shared one fetch");
  await t.throwsAsync(tokens.read(await old.token({})), { message: /not signed by a known key/ });
  t.is(fetches, 2, "an unknown key does not trigger another fetch so soon");
  const gone = Promise.reject(new Error("gone"));
  gone.catch(() => {});
  keySet = gone;
  clock.advance(5 * 60_000);
  await warnings.until("a warning", ({ length }) => length === 1);
  t.is((await tokens.read(await next.token({})))?.principal, "ads");
  t.deepEqual(warnings.items, ["cannot load the keys of --jwt-keys; previously loaded keys stay in use: gone"]);
  tokens[Symbol.dispose]();
});

test("a key server's response is limited in time and size", async (t) => {
  const server = createServer((request, response) => {
    if (request.url === "/keys") response.end('{"keys":[]}');
    else if (request.url === "/long") response.end(Buffer.alloc(2 ** 21));
    else if (request.url === "/away") response.writeHead(302, { location: "/keys" }).end();
    else response.write("{");
  });
  await new Promise<void>((resolve) => void server.listen(0, "127.0.0.1", resolve));
  t.teardown(() => {
    server.close();
    server.closeAllConnections();
  });
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  t.is(await fetchKeys(`${url}/keys`), '{"keys":[]}');
  await t.throwsAsync(fetchKeys(`${url}/long`), { message: /larger than 1 MiB/ });
  await t.throwsAsync(fetchKeys(`${url}/away`), { message: /status 302/ });
  await t.throwsAsync(fetchKeys(`${url}/hangs`, { timeoutMs: 100 }), { message: /no answer within 0\.1 s/ });
});
