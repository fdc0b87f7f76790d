/** Which credentials a registry gets: across redirects, from helpers, and after a denial. */
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import test from "ava";
import { dockerConfig, image, pulls, requiringLogin, requiringToken, respond } from "./registry-fixtures.ts";
import { SmallRegistry } from "./small-registry.ts";

const bin = await mkdtemp(join(tmpdir(), "mesarch-helpers-"));
process.env["PATH"] = `${bin}:${process.env["PATH"]}`;
test.after.always(() => rm(bin, { recursive: true }));

/** Installs a helper, and returns a function that lists its calls as `argument input`. */
async function installHelper(name: string, script: string): Promise<() => Promise<string[]>> {
  const log = join(bin, `${name}.log`);
  await writeFile(log, "");
  await writeFile(join(bin, `docker-credential-${name}`), `#!/bin/sh\necho "$1 $(cat)" >> ${log}\n${script}`, { mode: 0o755 });
  return async () => (await readFile(log, "utf8")).split("\n").slice(0, -1);
}

const agent = (config: string): { credentials: () => Promise<string> } => ({ credentials: async () => config });

test("a redirect to another registry is followed with that registry's own token and credentials", async (t) => {
  await using vanity = await SmallRegistry.serve(image);
  await using real = await SmallRegistry.serve(image);
  vanity.intercept = ({ url }, response) => respond(response, 307, { location: `http://${real.address}${url!.replace("/app/", "/team/app/")}` });
  real.intercept = requiringToken(`http://${real.address}`);
  t.true(await pulls(`${vanity.address}/app`));
  t.deepEqual(
    real.asked.filter((request) => request.includes("token")),
    ["GET /token?scope=repository%3Ateam%2Fapp%3Apull"],
  );

  real.intercept = requiringToken(`http://${real.address}`, "ann:secret");
  t.true(await pulls(`${vanity.address}/app`, agent(dockerConfig({ [`${real.address}/team`]: "ann:secret" }))));
  await t.throwsAsync(pulls(`${vanity.address}/app`, agent(dockerConfig({ [vanity.address]: "ann:secret" }))), {
    code: "refused",
    message: `${real.address} (via ${vanity.address}) denied access to team/app without credentials`,
  });
});

test("a redirect cannot make the agent log in to anything but the registry API", async (t) => {
  await using vanity = await SmallRegistry.serve(image);
  await using real = await SmallRegistry.serve(image);
  vanity.intercept = (_, response) => respond(response, 307, { location: `http://${real.address}/api/users` });
  real.intercept = requiringLogin("ann:secret");
  await t.throwsAsync(pulls(`${vanity.address}/app`, agent(dockerConfig({ [real.address]: "ann:secret" }))), { message: /requires authentication$/ });
  t.deepEqual(real.asked, ["GET /api/users"]);
});

test("a token server may redirect, but credentials do not follow to another origin", async (t) => {
  await using registry = await SmallRegistry.serve(image);
  await using other = await SmallRegistry.serve(image);
  const origin = `http://${registry.address}`;
  const authenticate = requiringToken(origin, "ann:secret");
  const config = agent(dockerConfig({ [registry.address]: "ann:secret" }));
  let location = "/token/moved";
  registry.intercept = (request, response) =>
    request.url!.startsWith("/token?") ? respond(response, 302, { location }) : authenticate(request, response);
  t.true(await pulls(`${registry.address}/app`, config));

  location = `http://${other.address}/token`;
  other.intercept = requiringToken(origin);
  t.true(await pulls(`${registry.address}/app`, config));
  t.is((await other.requests.next()).headers.authorization, undefined);
});

test("when a task's credentials are denied, the agent's are tried, and then none", async (t) => {
  await using registry = await SmallRegistry.serve(image);
  const [stale, good] = [dockerConfig({ [registry.address]: "old:x" }), dockerConfig({ [registry.address]: "ann:secret" })];
  registry.intercept = requiringLogin("ann:secret");
  t.true(await pulls(`${registry.address}/app`, agent(good), stale));
  await t.throwsAsync(pulls(`${registry.address}/app`, {}, stale), { code: "refused", message: /with these credentials$/ });
  const anonymous = requiringToken(`http://${registry.address}`);
  registry.intercept = (request, response) =>
    request.headers.authorization?.startsWith("Basic") ? respond(response, 401) : anonymous(request, response);
  t.true(await pulls(`${registry.address}/app`, {}, stale));
});

test.serial("credHelpers and credsStore of the agent's file are asked for the registry, only when it requires a login", async (t) => {
  await using registry = await SmallRegistry.serve(image);
  const calls = await installHelper("good", `echo '{"Username": "ann", "Secret": "secret"}'`);
  const store = JSON.stringify({ auths: { [registry.address]: {} }, credsStore: "good" });
  t.true(await pulls(`${registry.address}/app`, agent(store)));
  t.deepEqual(await calls(), []);
  registry.intercept = requiringLogin("ann:secret");
  t.true(await pulls(`${registry.address}/app`, agent(store)));
  t.true(await pulls(`${registry.address}/app`, agent(JSON.stringify({ credsStore: "other", credHelpers: { [registry.address]: "good" } }))));
  t.deepEqual(await calls(), [`get ${registry.address}`, `get ${registry.address}`]);
});

test.serial("a helper that a task's file names is never run", async (t) => {
  await using registry = await SmallRegistry.serve(image);
  const calls = await installHelper("task", `echo '{"Username": "ann", "Secret": "secret"}'`);
  registry.intercept = requiringLogin("ann:secret");
  const config = JSON.stringify({ credsStore: "task", credHelpers: { [registry.address]: "task" } });
  await t.throwsAsync(pulls(`${registry.address}/app`, {}, config), { message: /without credentials$/ });
  t.deepEqual(await calls(), []);
});

test.serial("a helper's failure is named if access is denied, and does not block public images", async (t) => {
  await using registry = await SmallRegistry.serve(image);
  await installHelper("broken", "echo the role has expired; exit 1");
  await installHelper("empty", "echo credentials not found in native keychain; exit 1");
  await installHelper("garbled", `echo '{"Secret": secret'`);
  for (const [credsStore, message] of Object.entries({
    broken: /; the credential helper docker-credential-broken failed: the role has expired$/,
    absent: /; the credential helper docker-credential-absent is not on the agent's PATH$/,
    garbled: /did not print JSON with Username and Secret$/,
    empty: /without credentials$/,
  })) {
    registry.intercept = requiringLogin("ann:secret");
    await t.throwsAsync(pulls(`${registry.address}/app`, agent(JSON.stringify({ credsStore }))), { code: "refused", message });
    t.true(await pulls(`${registry.address}/app`, agent(dockerConfig({ [registry.address]: "ann:secret" }, { credsStore }))));
    registry.intercept = requiringToken(`http://${registry.address}`);
    t.true(await pulls(`${registry.address}/app`, agent(JSON.stringify({ credsStore }))));
  }
});

test("a response that was compressed unasked is decoded", async (t) => {
  await using registry = await SmallRegistry.serve(image);
  registry.intercept = ({ url }, response) =>
    url!.includes("manifests") && Boolean(response.writeHead(200, { "content-encoding": "gzip" }).end(gzipSync(image.manifest)));
  t.true(await pulls(`${registry.address}/app`));
});
