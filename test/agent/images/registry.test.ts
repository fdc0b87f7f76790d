import type { ServerResponse } from "node:http";
import test from "ava";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { digestOf } from "../../../src/agent/images/manifest.ts";
import { Sources, type SourcesOptions } from "../../../src/agent/images/sources.ts";
import { readSmallBlob, type Source } from "../../../src/agent/images/source.ts";
import { buildImage, ImageWorld } from "./image-world.ts";
import { SkippingClock } from "./registry-fixtures.ts";
import { SmallRegistry } from "./small-registry.ts";

const { never } = ImageWorld;
const layer = {
  bytes: Buffer.alloc(3 * 1024 ** 2, "layer"),
  diffId: `sha256:${"0".repeat(64)}`,
  mediaType: "application/vnd.oci.image.layer.v1.tar",
};
const image = buildImage([layer]);
const blob = { mediaType: "", digest: digestOf(layer.bytes), size: layer.bytes.length };

async function open({ address }: SmallRegistry, options: Partial<SourcesOptions> = {}, name = "team/app", own?: string): Promise<Source> {
  const sources = new Sources({ stallMs: 60_000, clock: new SkippingClock(), ...options });
  return sources.open(sources.parse(`${address}/${name}`), own);
}

async function bytesOf(source: Source, offset = 0, signal = never): Promise<Buffer> {
  const pieces: Uint8Array[] = [];
  for await (const piece of source.read(blob, offset, signal)) pieces.push(piece);
  return Buffer.concat(pieces);
}

const refuse = (response: ServerResponse, challenge: string): true => {
  response.writeHead(401, { "www-authenticate": challenge }).end('{"errors": [{"message": "who are you?"}]}');
  return true;
};
const config = (registry: SmallRegistry, entry: object): string => JSON.stringify({ auths: { [registry.address]: entry } });

test("a bearer token is obtained for a pull, and renewed when it expires", async (t) => {
  await using registry = await SmallRegistry.serve(image);
  let tokens = 0;
  const tokenRequests: (string | undefined)[] = [];
  registry.intercept = ({ url, headers }, response) => {
    if (url!.startsWith("/token")) {
      tokenRequests.push(`${url} ${headers.authorization}`);
      response.end(JSON.stringify({ token: `t${(tokens += 1)}` }));
      return true;
    }
    const isGood = headers.authorization === `Bearer t${tokens}`;
    const token = `Bearer realm="http://${registry.address}/token",service="its name",scope="repository:team/app:pull"`;
    return !isGood && refuse(response, `${token}, Basic realm="r"`);
  };
  const source = await open(registry, { credentials: async () => config(registry, { username: "me", password: "x" }) });
  t.deepEqual(Buffer.from(await source.document(undefined, never)), image.manifest);
  tokens += 1;
  t.true((await bytesOf(source)).equals(layer.bytes));
  const url = "/token?service=its+name&scope=repository%3Ateam%2Fapp%3Apull";
  t.deepEqual(tokenRequests, [`${url} Basic bWU6eA==`, `${url} Basic bWU6eA==`]);

  const anonymous = await open(registry);
  await anonymous.document(undefined, never);
  t.is(tokenRequests.at(-1), `${url} undefined`);
});

test("an identity token is exchanged for an access token", async (t) => {
  await using registry = await SmallRegistry.serve(image);
  registry.intercept = async (request, response) => {
    if (request.headers.authorization === "Bearer given") return false;
    if (request.method !== "POST") return refuse(response, `Bearer realm="http://${registry.address}/token",service="s"`);
    const form = new URLSearchParams(Buffer.concat(await request.toArray()).toString());
    t.is(form.get("refresh_token"), "mine");
    t.is(form.get("scope"), "repository:team/app:pull");
    response.end('{"access_token": "given"}');
    return true;
  };
  const source = await open(registry, {}, "team/app", config(registry, { identitytoken: "mine" }));
  t.deepEqual(Buffer.from(await source.document(undefined, never)), image.manifest);
});

test("a task's credentials take precedence over the agent's, and are sent only to the registry that requests them", async (t) => {
  await using store = await SmallRegistry.serve(image);
  await using registry = await SmallRegistry.serve(image);
  const seen: (string | undefined)[] = [];
  store.intercept = ({ headers }) => {
    seen.push(headers.authorization);
    return false;
  };
  registry.intercept = ({ url, headers }, response) => {
    if (headers.authorization !== `Basic ${Buffer.from("task:x").toString("base64")}`) return refuse(response, 'Basic realm="r"');
    if (!url!.includes("blobs")) return false;
    response.writeHead(307, { location: `http://${store.address}${url}` }).end();
    return true;
  };
  const agents = config(registry, { username: "agent", password: "x" });
  const source = await open(registry, { credentials: async () => agents }, "app", config(registry, { username: "task", password: "x" }));
  await source.document(undefined, never);
  t.true((await bytesOf(source)).equals(layer.bytes));
  t.deepEqual(seen, [undefined]);
  const refused = await open(registry, { credentials: async () => agents });
  const error = await t.throwsAsync(refused.document(undefined, never), { code: "refused" });
  t.is(error.message, `${registry.address} denied access to team/app with these credentials (who are you?)`);
});

test("the target of a blob redirect receives no credentials, even if it requests them", async (t) => {
  await using store = await SmallRegistry.serve(image);
  await using registry = await SmallRegistry.serve(image);
  const seen: (string | undefined)[] = [];
  store.intercept = ({ headers }, response) => {
    seen.push(headers.authorization);
    return refuse(response, `Bearer realm="http://${store.address}/token"`);
  };
  registry.intercept = ({ url }, response) => {
    response.writeHead(307, { location: `http://${store.address}${url}` }).end();
    return true;
  };
  const source = await open(registry, { credentials: async () => config(registry, { username: "me", password: "x" }) });
  await t.throwsAsync(bytesOf(source), { message: /denied access to team\/app without credentials/ });
  t.deepEqual(seen, [undefined, undefined]);
});

test("an interrupted download is resumed as long as it makes progress", async (t) => {
  await using registry = await SmallRegistry.serve(image);
  const source = await open(registry);
  let left = 1;
  registry.intercept = (_, response) => {
    if (left === 0) return false;
    left -= 1;
    response.writeHead(200, { "content-length": blob.size });
    response.write(layer.bytes.subarray(0, 2 * 1024 ** 2), () => response.destroy());
    return true;
  };
  t.true((await bytesOf(source)).equals(layer.bytes));
  t.regex(registry.asked.at(-1)!, / bytes=\d{7}-$/);
  t.true((await bytesOf(source, 1_000_000)).equals(layer.bytes.subarray(1_000_000)));

  registry.intercept = (_, response) => {
    response.writeHead(200, { "content-length": blob.size });
    response.write("some", () => response.destroy());
    return true;
  };
  await t.throwsAsync(bytesOf(source), { code: "unavailable", message: `${registry.address} closes the connection` });
});

test("a stalled registry times out and is named in the error, but the total time is not limited", async (t) => {
  await using registry = await SmallRegistry.serve(image);
  const clock = new ManualClock();
  const source = await open(registry, { clock, stallMs: 60_000 });
  registry.intercept = (_, response) => {
    response.writeHead(200).write(layer.bytes.subarray(0, 4));
    return true;
  };
  const pieces = source.read(blob, 0, never)[Symbol.asyncIterator]();
  t.is((await pieces.next()).value!.length, 4);
  clock.advance(3_600_000);
  const next = pieces.next();
  clock.advance(59_999);
  t.is(await Promise.race([next, Promise.resolve("waiting")]), "waiting");
  clock.advance(1);
  await t.throwsAsync(next, { code: "unavailable", message: `${registry.address} has sent nothing for 60 s` });
});

test("the error for an invalid or failed response names the registry", async (t) => {
  await using registry = await SmallRegistry.serve(image);
  const expectError = async (
    status: number,
    body: string,
    message: RegExp,
    read: (source: Source) => Promise<unknown>,
    name?: string,
  ): Promise<void> => {
    registry.intercept = (_, response) => {
      response.writeHead(status).end(body);
      return true;
    };
    const error = await t.throwsAsync(read(await open(registry, {}, name)));
    t.regex(error.message, message);
    t.true(error.message.startsWith(registry.address));
  };
  const document = (source: Source): Promise<unknown> => source.document(undefined, never);
  await expectError(200, "x", /sent a manifest that does not match sha256:/, document, `app@${digestOf(image.manifest)}`);
  await expectError(200, "x".repeat(5 * 1024 ** 2), /sent a manifest larger than 4 MiB/, document);
  await expectError(200, "x".repeat(4 * 1024 ** 2), /sent more than the \d+ bytes of sha256:/, bytesOf);
  await expectError(200, "x", /sent only 1 of the \d+ bytes of sha256:/, bytesOf);
  await expectError(500, "\u001b[31m", /responded with status 500$/, document);
  await expectError(429, '{"errors": [{"message": "slow\\u001b down"}]}', /is rate limiting requests \(slow\? down\)/, document);
  await expectError(404, "", /has no team\/app latest/, document);
});

test("a document with an excessive declared size is rejected without a request", async (t) => {
  await using registry = await SmallRegistry.serve(image);
  const endless = { ...blob, size: 2 ** 40 };
  await t.throwsAsync(readSmallBlob(await open(registry), endless, never), { code: "invalid", message: /larger than 4 MiB$/ });
  t.deepEqual(registry.asked, []);
});

test("a redirect loop fails, and so does a registry without TLS if https is required", async (t) => {
  await using registry = await SmallRegistry.serve(image);
  registry.intercept = (_, response) => {
    response.writeHead(302, { location: "/v2/x" }).end();
    return true;
  };
  await t.throwsAsync((await open(registry)).document(undefined, never), { message: /redirects too many times/ });
  const secure = await open(registry, { registry: `https://${registry.address}` });
  await t.throwsAsync(secure.document(undefined, never), { message: `${registry.address} does not speak TLS` });
});

test("a pending request can be aborted", async (t) => {
  await using registry = await SmallRegistry.serve(image);
  registry.intercept = () => true;
  const controller = new AbortController();
  const document = (await open(registry)).document(undefined, controller.signal);
  await registry.requests.next();
  controller.abort(new Error("no longer wanted"));
  await t.throwsAsync(document, { message: "no longer wanted" });
});
