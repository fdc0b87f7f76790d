/** Orders against an authority on loopback that asks them to wait. */
import { once } from "node:events";
import { createServer } from "node:https";
import { generateKeyPairSync } from "node:crypto";
import ava from "ava";
import { orderCertificate } from "../../../../../src/frameworks/services/features/routes/acme/order.ts";
import { pauseFor } from "../../../../../src/frameworks/services/features/routes/acme/pauses.ts";
import { selfSigned } from "./self-signed.ts";

const test = ava.serial;
const host = "www.shop.example";
const limited = (detail) => ({ type: "urn:ietf:params:acme:error:rateLimited", detail });

/** `overrides` has the first responses of a path, each as status, body and headers. */
async function order(t, overrides) {
  const { chain, key } = await selfSigned("127.0.0.1");
  const requests = [];
  const server = createServer({ cert: chain, key }, ({ url: path }, response) => {
    requests.push({ path, at: performance.now() });
    const [status, body, headers] = overrides[path]?.shift() ?? responses[path];
    response.writeHead(status, { "replay-nonce": "nonce", location: `${url}${path}/1`, ...headers });
    response.end(typeof body === "string" ? body : JSON.stringify(body));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => server.close().closeAllConnections());
  const url = `https://127.0.0.1:${server.address().port}`;
  const challenge = { type: "http-01", token: "token", url: `${url}/challenge` };
  const responses = {
    "/directory": [200, { newNonce: `${url}/nonce`, newAccount: `${url}/account`, newOrder: `${url}/order` }],
    "/nonce": [200, {}],
    "/account": [201, { status: "valid" }],
    "/order": [201, { status: "pending", authorizations: [`${url}/authorization`], finalize: `${url}/finalize` }],
    "/authorization": [200, { status: "pending", identifier: { value: host }, challenges: [challenge] }],
    "/challenge": [200, { status: "valid" }],
    "/finalize": [200, { status: "processing" }, { "retry-after": "1" }],
    "/order/1": [200, { status: "valid", certificate: `${url}/certificate` }],
    "/certificate": [200, chain],
  };
  const accountKey = generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey.export({ type: "pkcs8", format: "pem" });
  const settings = { directory: `${url}/directory`, trustedRoots: chain, accountKey };
  const result = await orderCertificate({ host, settings }, async () => {}, new AbortController().signal).catch((error) => error);
  return { result, requests };
}

const pending = (headers) => [200, { status: "pending" }, headers];
const dated = { date: "Mon, 01 Jan 2024 00:00:00 GMT", "retry-after": "Mon, 01 Jan 2024 02:00:00 GMT" };

for (const [name, path, responses, pause] of [
  [
    "a limit of a domain",
    "/order",
    [[429, limited('too many for "shop.example"'), dated]],
    { scope: "owner", ms: 7_200_000, domain: "shop.example" },
  ],
  ["an unavailable authority", "/directory", [[503, "down", { "retry-after": "600" }]], { scope: "account", ms: 600_000 }],
  ["a limit while polling", "/challenge", [pending(), [429, {}, { "retry-after": "90" }]], { scope: "owner", ms: 90_000 }],
  ["a long validation", "/challenge", [pending({ "retry-after": "3600" })], { scope: "host" }],
]) {
  test(`${name} ends the order with a pause, and no request follows`, async (t) => {
    const { result, requests } = await order(t, { [path]: Array.from(responses) });
    t.like(result.pause, pause, result.message);
    t.is(requests.filter((each) => each.path === path).length, responses.length);
    t.is(requests.findLast((each) => each.path !== "/nonce").path, path);
  });
}

test("polls wait for Retry-After", async (t) => {
  const { result, requests } = await order(t, { "/challenge": [pending({ "retry-after": "1" })] });
  t.regex(result, /BEGIN CERTIFICATE/);
  const timesOf = (...paths) => requests.filter(({ path }) => paths.includes(path)).map(({ at }) => at);
  // A lower bound holds on any machine.
  for (const [first, second] of [timesOf("/challenge"), timesOf("/finalize", "/order/1")]) t.true(second - first >= 990);
});

test("a limit is the account's only if the response shows that", (t) => {
  const pause = (detail, more) => pauseFor({ status: 429, isRateLimited: true, detail, concernsAccount: false, ...more }, host, 0);
  t.deepEqual(pause("too many new orders from this account"), { scope: "account", ms: 3_600_000 });
  t.like(pause(`this account has too many failures for ${host}.`), { scope: "host" });
  t.like(pause("slow down", { retryAfter: "soon" }), { scope: "owner", ms: 3_600_000 });
  t.like(pause("slow down", { concernsAccount: true, retryAfter: "9".repeat(400) }), { scope: "account", ms: 7 * 86_400_000 });
});

test("each limit of Let's Encrypt concerns only its own names", (t) => {
  const refusal = { status: 429, isRateLimited: true, concernsAccount: false };
  for (const [name, detail, scope, domain] of [
    [host, "too many certificates (5) already issued for this exact set of identifiers in the last 168h0m0s", "host"],
    ["shop.example", "too many certificates (5) already issued for this exact set of domains in the last 168 hours: shop.example", "host"],
    ["shop.example", 'too many failed authorizations (5) for "shop.example" in the last 1h0m0s', "host"],
    [host, `Your account is temporarily prevented from requesting certificates for ${host} and possibly others`, "host"],
    [host, 'too many certificates (50) already issued for "shop.example" in the last 168h0m0s', "owner", "shop.example"],
    ["shop.example", 'too many certificates (50) already issued for "shop.example" in the last 168h0m0s', "owner", "shop.example"],
    [host, "too many new orders (300) from this account in the last 3h0m0s", "account"],
  ]) {
    t.like(pauseFor({ ...refusal, detail }, name, 0), { scope, domain }, detail);
  }
  t.like(pauseFor({ ...refusal, status: 503, detail: "busy" }, host, 0), { scope: "account" });
});
