/** Tokens that others issue, and what becomes of callers while their keys cannot be had. */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import test from "ava";
import { exportJWK, generateKeyPair, type JWTPayload, SignJWT } from "jose";
import { ManualClock } from "../../src/async/manual-clock.ts";
import { ForeignTokens } from "../../src/identity/foreign-tokens.ts";
import { fetchKeys } from "../../src/identity/key-server.ts";
import { Collector } from "../support/collector.ts";

const HOUR = 3_600;

async function issuer(kid: string) {
  const { privateKey, publicKey } = await generateKeyPair("ES256");
  const jwk = { ...(await exportJWK(publicKey)), kid };
  const token = (claims: JWTPayload): Promise<string> =>
    new SignJWT({ aud: "mesarch", sub: "ads", exp: Date.now() / 1000 + HOUR, ...claims }).setProtectedHeader({ alg: "ES256", kid }).sign(privateKey);
  return { jwk, token };
}

function tokensOf(read: () => Promise<string>) {
  const said = new Collector<string>();
  const clock = new ManualClock(0, Date.now());
  return { said, clock, tokens: new ForeignTokens({ read, clock, log: { warn: said.add } }) };
}

test("the subject is the principal, and the claim mesarch says what it is", async (t) => {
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
  const stranger = await issuer("a");
  await t.throwsAsync(tokens.read(await stranger.token({})), { code: "unauthenticated", message: /it is not valid/ });
});

test("keys count with the byte order mark that some editors put before them", async (t) => {
  const { jwk, token } = await issuer("a");
  const { tokens } = tokensOf(async () => `\ufeff${JSON.stringify({ keys: [jwk] })}`);
  await tokens.start();
  t.is((await tokens.read(await token({})))?.principal, "ads");
});

test("a server of keys that hangs holds up nobody whose key is known; a new key is fetched when it is first seen", async (t) => {
  const [old, next] = [await issuer("old"), await issuer("next")];
  let answer: Promise<string> = Promise.resolve(JSON.stringify({ keys: [old.jwk] }));
  let asked = 0;
  const { tokens, clock, said } = tokensOf(() => {
    asked += 1;
    return answer;
  });
  await tokens.start();
  clock.advance(60_000);
  const hanging = Promise.withResolvers<string>();
  answer = hanging.promise;
  const waiting = [tokens.read(await next.token({})), tokens.read(await next.token({ sub: "web" }))];
  t.is((await tokens.read(await old.token({})))?.principal, "ads");
  hanging.resolve(JSON.stringify({ keys: [next.jwk] }));
  t.deepEqual(
    (await Promise.all(waiting)).map((each) => each?.principal),
    ["ads", "web"],
  );
  t.is(asked, 2, "they waited for one answer");
  await t.throwsAsync(tokens.read(await old.token({})), { message: /not signed by a known key/ });
  t.is(asked, 2, "and strangers do not make it ask again and again");
  const gone = Promise.reject(new Error("gone"));
  gone.catch(() => {});
  answer = gone;
  clock.advance(5 * 60_000);
  await said.until("a warning", ({ length }) => length === 1);
  t.is((await tokens.read(await next.token({})))?.principal, "ads");
  t.deepEqual(said.items, ["cannot load the keys of --jwt-keys; previously loaded keys stay in use: gone"]);
  tokens[Symbol.dispose]();
});

test("what a server of keys answers is bounded in time and size", async (t) => {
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
