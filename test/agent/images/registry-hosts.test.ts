/** TLS settings, proxies and mirrors. Host names other than loopback are reached through a proxy of the test. */
import { mkdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import test from "ava";
import { digestOf } from "../../../src/agent/images/manifest.ts";
import { HttpProxy, withProxyVariables } from "../../support/fakes/http-proxy.ts";
import { TestAuthority } from "../../support/test-authority.ts";
import { dockerConfig, image, layerBytes, pulls, requiringLogin, requiringToken, respond } from "./registry-fixtures.ts";
import { SmallRegistry } from "./small-registry.ts";

const UNTRUSTED = { message: /has a certificate that is not trusted here/ };

async function setUp() {
  const stack = new AsyncDisposableStack();
  const ca = stack.use(await TestAuthority.create());
  const proxy = stack.use(await HttpProxy.start());
  stack.use(withProxyVariables({ https_proxy: `http://${proxy.address}`, http_proxy: proxy.address }));
  const certs = join(ca.directory, "certs.d");
  return Object.assign(stack, {
    ca,
    proxy,
    options: { configDirectories: [join(ca.directory, "missing"), certs] },
    /** Returns a registry and its address under this host name. */
    async serve(name: string, tls?: object) {
      const registry = stack.use(await SmallRegistry.serve(image, tls && { ...(await ca.issue(name)), ...tls }));
      return Object.assign(registry, { host: registry.address.replace("127.0.0.1", name) });
    },
    async write(path: string, text: string): Promise<void> {
      await mkdir(dirname(join(certs, path)), { recursive: true });
      await writeFile(join(certs, path), text);
    },
  });
}

test.serial("a CA in certs.d is trusted for its registry and for no other", async (t) => {
  await using w = await setUp();
  const [registry, other] = [await w.serve("registry.test", {}), await w.serve("other.test", {})];
  const error = await t.throwsAsync(pulls(`${registry.host}/app`, w.options), UNTRUSTED);
  t.regex(error.remedy, /--registry-config-dirs/);
  await w.write(`${registry.host}/ca.crt`, w.ca.pem);
  t.true(await pulls(`${registry.host}/app`, w.options));
  await t.throwsAsync(pulls(`${other.host}/app`, w.options), UNTRUSTED);

  const misnamed = other.host.replace("other", "misnamed");
  await w.write(`${misnamed}/ca.crt`, w.ca.pem);
  await t.throwsAsync(pulls(`${misnamed}/app`, w.options), { message: /does not name this address/ });
});

test.serial("a client certificate in certs.d is presented", async (t) => {
  await using w = await setUp();
  const registry = await w.serve("registry.test", { ca: w.ca.pem, requestCert: true });
  const { cert, key } = await w.ca.issue("agent");
  await w.write(`${registry.host}/ca.crt`, w.ca.pem);
  await t.throwsAsync(pulls(`${registry.host}/app`, w.options), { code: "unavailable" });
  await w.write(`${registry.host}/client.cert`, cert);
  await t.throwsAsync(pulls(`${registry.host}/app`, w.options), { message: /client\.key cannot be used: there is no such file/ });
  await w.write(`${registry.host}/client.key`, key);
  t.true(await pulls(`${registry.host}/app`, w.options));
});

test.serial("a self-signed or plain registry is used only if it is listed", async (t) => {
  await using w = await setUp();
  const [signed, plain] = [await w.serve("signed.test", {}), await w.serve("plain.test")];
  await t.throwsAsync(pulls(`${signed.host}/app`), UNTRUSTED);
  await t.throwsAsync(pulls(`${plain.host}/app`), { message: `${plain.host} does not speak TLS` });
  t.true(await pulls(`${plain.host}/app`, { plainRegistries: [plain.host] }));
  for (const { host } of [signed, plain]) t.true(await pulls(`${host}/app`, { insecureRegistries: [host] }));
});

test.serial("a registry on loopback may have TLS or not, and is reached without the proxy", async (t) => {
  await using w = await setUp();
  const [signed, plain] = [await w.serve("localhost", {}), await w.serve("localhost")];
  for (const host of [signed.host, signed.address, plain.host]) t.true(await pulls(`${host}/app`));
  await t.throwsAsync(pulls("app", { registry: `https://${signed.host}` }), UNTRUSTED);
  t.deepEqual(w.proxy.requests, []);
});

test.serial("the proxy gets its credentials, and its temporary failures are retried", async (t) => {
  await using w = await setUp();
  using _ = withProxyVariables({ HTTPS_PROXY: `http://ann:p%40ss@${w.proxy.address}` });
  const registry = await w.serve("registry.test", {});
  const { options } = w;
  await w.write(`${registry.host}/ca.crt`, w.ca.pem);
  w.proxy.refusals.push(503);
  t.true(await pulls(`${registry.host}/app`, options));
  t.deepEqual(new Set(w.proxy.requests), new Set([`CONNECT ${registry.host} Basic ${btoa("ann:p@ss")}`]));
  w.proxy.refusals.push(407);
  await t.throwsAsync(pulls(`${registry.host}/app`, options), {
    message: `${registry.host} cannot be reached: the proxy ${w.proxy.address} responded with status 407`,
  });
});

test.serial("a registry with TLS cannot redirect to plain HTTP", async (t) => {
  await using w = await setUp();
  const [registry, plain] = [await w.serve("registry.test", {}), await w.serve("plain.test")];
  await w.write(`${registry.host}/ca.crt`, w.ca.pem);
  registry.intercept = ({ url }, response) => respond(response, 307, { location: `http://${plain.host}${url}?signature=secret` });
  await t.throwsAsync(pulls(`${registry.host}/app`, w.options), { code: "refused", message: /manifests\/latest, which is not HTTPS$/ });
  t.deepEqual(plain.asked, []);
});

test.serial("a loopback registry cannot obtain another registry's credentials by redirecting to it without verified TLS", async (t) => {
  await using w = await setUp();
  const [local, plain, signed] = [await w.serve("localhost"), await w.serve("plain.test"), await w.serve("signed.test", {})];
  plain.intercept = signed.intercept = requiringLogin("ann:secret");
  const credentials = async (): Promise<string> => dockerConfig({ [plain.host]: "ann:secret", [signed.host]: "ann:secret" });
  local.intercept = ({ url }, response) => respond(response, 307, { location: `http://${plain.host}${url}` });
  await t.throwsAsync(pulls(`${local.host}/app`, { credentials }), { message: /without credentials$/ });
  t.true(await pulls(`${local.host}/app`, { credentials, plainRegistries: [plain.host] }));
  local.intercept = ({ url }, response) => respond(response, 307, { location: `https://${signed.host}${url}` });
  await t.throwsAsync(pulls(`${local.host}/app`, { credentials }), UNTRUSTED);
});

test.serial("a mirror of Docker Hub gets official images below library/, with or without a path", async (t) => {
  await using w = await setUp();
  const mirror = await w.serve("localhost");
  for (const [path, expected] of [
    ["", "/v2/"],
    ["/hub/", "/hub/v2/"],
    ["/v2/project", "/v2/project/"],
  ]) {
    const urls: string[] = [];
    mirror.intercept = ({ url }) => !urls.push(url!);
    for (const name of ["busybox", "docker.io/library/busybox"]) t.true(await pulls(name, { mirrors: [`http://${mirror.host}${path}`] }));
    t.is(urls[0], `${expected}library/busybox/manifests/latest?ns=docker.io`);
  }
  t.deepEqual(w.proxy.requests, []);
});

test.serial("the registry is used for whatever its mirror cannot provide", async (t) => {
  await using w = await setUp();
  const [registry, mirror] = [await w.serve("localhost"), await w.serve("localhost")];
  const options = { mirrors: [`other.test=http://${registry.address}/other`, `${registry.host}=http://${mirror.host}`] };
  t.true(await pulls(`${registry.host}/app`, options));
  t.deepEqual(registry.asked, []);
  for (const status of [200, 401, 404, 503]) {
    mirror.asked.length = 0;
    mirror.intercept = (_, response) => respond(response, status, {}, "<html>");
    t.true(await pulls(`${registry.host}/app`, options));
    t.is(mirror.asked.length, 1, "a failed mirror is tried last");
  }
  registry.asked.length = 0;
  mirror.intercept = ({ url }, response) => url!.includes(digestOf(layerBytes)) && respond(response, 404);
  t.true(await pulls(`${registry.host}/app`, options));
  t.deepEqual(registry.asked, [`GET app/blobs/${digestOf(layerBytes)}`]);

  registry.intercept = (_, response) => respond(response, 404);
  mirror.intercept = (_, response) => respond(response, 400);
  await t.throwsAsync(pulls(`${registry.host}/app`, options), {
    code: "not_found",
    message: `${registry.host} has no app latest; mirrors: ${mirror.host} responded with status 400`,
  });
});

test.serial("a mirror gets its own credentials, and never those of the registry", async (t) => {
  await using w = await setUp();
  const [registry, mirror] = [await w.serve("localhost"), await w.serve("localhost")];
  mirror.intercept = requiringToken(`http://${mirror.host}`, "ann:secret");
  registry.intercept = (_, response) => respond(response, 404);
  const options = { mirrors: [`${registry.host}=http://${mirror.host}`] };
  await t.throwsAsync(pulls(`${registry.host}/app`, options, dockerConfig({ [registry.host]: "ann:secret" })), { message: /without credentials$/ });
  t.true(await pulls(`${registry.host}/app`, options, dockerConfig({ [mirror.host]: "ann:secret" })));
});

test.serial("hosts.toml sets mirrors in order, with their capabilities, paths, headers and certificates", async (t) => {
  await using w = await setUp();
  const [server, cache] = [await w.serve("server.test", {}), await w.serve("cache.test", { ca: w.ca.pem, requestCert: true })];
  await w.ca.issue("agent");
  await w.write(
    "registry.test_5000_/hosts.toml",
    `server = "https://${server.host}"
     skip_verify = true
     [host."https://${cache.host}/api"]
     capabilities = ["pull"]
     override_path = true
     ca = "${w.ca.path}"
     client = [["../../agent.pem", "../../agent.key"]]
     header = { X-Tenant = "blue" }`,
  );
  cache.intercept = ({ url, headers }, response) => !(url!.startsWith("/api/app/") && headers["x-tenant"] === "blue") && respond(response, 404);
  t.true(await pulls("registry.test:5000/app", w.options));
  t.deepEqual(server.asked, ["GET app/manifests/latest?ns=registry.test%3A5000"]);
  t.is(cache.asked.length, 2);
});

test.serial("_default applies to registries without a directory, and a broken hosts.toml is reported without its content", async (t) => {
  await using w = await setUp();
  const mirror = await w.serve("mirror.test");
  await w.write("_default/hosts.toml", `[host."http://${mirror.host}"]`);
  t.true(await pulls("any.test/app", w.options));
  await w.write("any.test/hosts.toml", "\nheader = secret");
  await t.throwsAsync(pulls("any.test/app", w.options), { message: /any\.test\/hosts\.toml cannot be used: it is not valid TOML \(line 2\)$/ });
});

test.serial("the default registry may have a path, and is asked below library/ for a short name that it lacks", async (t) => {
  await using w = await setUp();
  const registry = await w.serve("localhost");
  const options = { registry: `http://${registry.host}/hub` };
  t.true(await pulls("app", options));
  t.is(registry.asked[0], "GET hub/app/manifests/latest");
  registry.intercept = ({ url }, response) => !url!.startsWith("/v2/hub/library/busybox/") && respond(response, 404);
  t.true(await pulls("busybox", options));
  await t.throwsAsync(pulls("other", options), { message: `${registry.host} has no hub/other latest` });
});
