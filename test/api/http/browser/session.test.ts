/** Logging in and out on a secured cluster of real masters, without a browser. */
import { chmod, readFile, writeFile } from "node:fs/promises";
import { request } from "node:https";
import test from "ava";
import { ENROLL_PATH } from "../../../../src/api/http/endpoints/enroll.ts";
import { freePorts } from "../../../../src/cli/dev/free-ports.ts";
import { openBrowser } from "../../../../src/cli/open-browser.ts";
import { makeRequest } from "../../../../src/security/certificates.ts";
import { identityCredentials } from "../../../../src/security/channel-credentials.ts";
import { openClient } from "../../../../src/wire/channel.ts";
import { EnrollRequest, IdentityServiceService } from "../../../../src/wire/gen/mesarch/v1/identity.ts";
import { Metadata } from "@grpc/grpc-js";
import { eventually } from "../../../support/time/eventually.ts";
import { tenantCluster } from "../../../support/clusters/tenant-cluster.ts";

let secured: Awaited<ReturnType<typeof tenantCluster>>;
let ports: number[];
let ca: string;
/** Every secret that the tests have used. */
const secrets: string[] = ["sesame-42"];

test.before(async () => {
  ports = await freePorts(2);
  const passwords = [{ principal: "pät", secret: "sesame-42", kind: "operator" }];
  secured = await tenantCluster({
    masters: 2,
    passwords,
    masterFlags: ["--peer-silence=25s", "--lease-ttl=30s"],
    clusterOptions: { httpPorts: ports },
  });
  ca = await secured.admin("authority", "certificate");
});
test.after.always(() => secured?.[Symbol.asyncDispose]());

function open(port: number, path: string, authorization?: string, body?: object): Promise<any> {
  const headers = { "Content-Type": "application/json", ...(authorization && { authorization }) };
  const options = { host: "127.0.0.1", port, path, method: body === undefined ? "GET" : "POST", ca, headers, agent: false };
  return new Promise((resolve, reject) =>
    request(options, resolve)
      .on("error", reject)
      .end(body instanceof Uint8Array ? body : JSON.stringify(body)),
  );
}

async function send(port: number, path: string, authorization?: string, body?: object): Promise<any> {
  const response = await open(port, path.startsWith("/") ? path : `/mesarch/v1/${path}`, authorization, body);
  const text = Buffer.concat(await response.toArray()).toString();
  return { status: response.statusCode, ...(text.startsWith("{") ? JSON.parse(text) : { text }) };
}

async function logIn(authorization: string | undefined, body = {}, port = ports[0]): Promise<string> {
  const { token, message } = await send(port, "session", authorization, body);
  if (token === undefined) throw new Error(message);
  secrets.push(token.split(".")[2].slice(0, 40));
  return `Bearer ${token}`;
}

async function logInByLink(name: string): Promise<string> {
  const { port, hash } = new URL((await secured.as(name, "ui")).out);
  secrets.push(hash.replace("#login=", ""));
  return logIn(undefined, { code: secrets.at(-1) }, Number(port));
}

const everywhere = (session: string, status: number) =>
  eventually(`${status} at every master`, async () =>
    (await Promise.all(ports.map((port) => send(port, "session", session)))).every((each) => each.status === status),
  );

test.serial("mesarch ui prints a link that logs in once, with a token that every master accepts", async (t) => {
  const { url, lifeMs } = JSON.parse(await secured.admin("ui", "-o", "json"));
  const [, port, code] = /^https:\/\/127\.0\.0\.1:(\d+)\/ui\/#login=([\w-]{32})$/.exec(url)!;
  t.is(lifeMs, 120_000);
  t.regex((await secured.as("ann", "status", "--color=never")).out, new RegExp(`Web UI +https://127.0.0.1:${port}/ui/\n`));
  const session = await logIn(undefined, { code }, Number(port));
  t.like(await send(Number(port), "session", undefined, { code }), { status: 401, remedy: "Run mesarch ui for a new one." });
  for (const each of ports) {
    t.like(await send(each, "session", session), { login: "required", hasPasswords: true, caller: { principal: "ann", kind: "admin" } });
    t.like(await send(each, "operator/setWeight", session, { role: "r", weight: 2 }), { status: 200 });
  }
  // The master polls the members of etcd.
  const etcd = await eventually("etcd's status", async () => {
    const { overview } = (await send(ports[0], "operator/getStatus?stale=true", session, { overview: true })).answer.value;
    return overview.etcd[0].isLeader && overview.etcd;
  });
  t.like(etcd, [{ healthy: true, isLeader: true, error: "" }]);
});

test.serial("an admin's session obtains neither a certificate nor a token nor another link", async (t) => {
  const session = await logInByLink("ann");
  const enrolment = EnrollRequest.encode({ request: (await makeRequest()).request }).finish();
  t.like(await send(ports[0], ENROLL_PATH, session, enrolment), {
    status: 403,
    text: "a browser session cannot request a certificate, which would outlive it",
  });
  const credentials = identityCredentials({ material: () => ({ key: "", cert: "", ca }), server: "master" });
  const client = openClient(secured.cluster.addresses[0], { kind: "client", credentials });
  t.teardown(() => client.close());
  const metadata = new Metadata();
  metadata.set("authorization", session);
  const call = (name: string, value: object) => {
    const { path, requestSerialize, responseDeserialize } = IdentityServiceService[name];
    return new Promise<string>((resolve) =>
      client.makeUnaryRequest(path, requestSerialize, responseDeserialize, value, metadata, (error) => resolve(error?.details ?? "ok")),
    );
  };
  t.regex(await call("createToken", { grant: "mesarch:admin/ann", lifeMs: 60_000 }), /session cannot create tokens/);
  t.regex(await call("createLoginLink", {}), /session cannot create login links/);
  t.regex(await call("createToken", { grant: "mesarch:framework/ann", lifeMs: 60_000 }), /session cannot create tokens/);
});

test.serial("logging out at any master ends all tokens of that session everywhere, and its streams, but no other session", async (t) => {
  const password = `Basic ${Buffer.from("pät:sesame-42").toString("base64")}`;
  for (const port of ports) {
    const [first, other] = [await logIn(password), await logIn(password)];
    const renewed = await logIn(first, {}, ports[1]);
    const streams = await Promise.all(ports.map((each) => open(each, "/mesarch/v1/operator/events", first)));
    const ended = streams.map(
      (stream) =>
        new Promise((resolve) =>
          stream
            .resume()
            .on("error", () => {})
            .on("close", resolve),
        ),
    );
    t.like(await send(port, "operator/endSession", renewed, {}), { status: 200 });
    await Promise.all([everywhere(first, 401), everywhere(renewed, 401), everywhere(other, 200), ...ended]);
    t.like(await send(port, "session", first, {}), { status: 401, message: "the session has ended by logging out" });
  }
  t.like(await send(ports[0], "operator/endSession", password, {}), { status: 400 });
});

test.serial("one principal cannot fill the list of ended sessions", async (t) => {
  const token = `Bearer ${await secured.admin("token", "create", "viewer", "busy")}`;
  const logOut = async (session: string) => (await send(ports[0], "operator/endSession", session, {})).status;
  for (let i = 0; i < 50; i++) t.is(await logOut(await logIn(token)), 200);
  t.is(await logOut(await logIn(token)), 403);
  t.is(await logOut(await logInByLink("ann")), 200);
});

test.serial("revoking the token or the certificate of a login ends its session", async (t) => {
  const token = await secured.admin("token", "create", "viewer", "vic");
  await secured.login("viewer", "val");
  const [byToken, byLink] = [await logIn(`Bearer ${token}`), await logInByLink("val")];
  t.like(await send(ports[1], "operator/setWeight", byToken, { role: "r", weight: 2 }), { status: 403, code: "refused" });
  // A new credential is listed asynchronously.
  const idOf = (list: () => Promise<any>, name: string): Promise<string> =>
    eventually(`the credential of ${name}`, async () => (await list()).credentials.find(({ principal }) => principal === name)?.id);
  await secured.operator.revokeToken(await idOf(() => secured.operator.tokens(), "vic"));
  await Promise.all([everywhere(byToken, 401), everywhere(byLink, 200)]);
  await secured.operator.revokeIdentity(await idOf(() => secured.operator.identities(), "val"));
  await everywhere(byLink, 401);
});

test.serial("a wrong password, no credentials and an agent's token get no session", async (t) => {
  t.like(await send(ports[0], "session", `Basic ${btoa("pat:guess")}`, {}), { status: 401, token: undefined });
  t.like(await send(ports[0], "session", undefined, {}), { status: 401, token: undefined });
  t.like(await send(ports[0], "session", `Bearer ${await readFile(secured.file("join"), "utf8")}`, {}), { status: 403, token: undefined });
});

test.serial("logins are audited, and no log has a token, a code or a password", async (t) => {
  const audit = await eventually("the audit log", async () => {
    const text = await readFile(secured.file("audit"), "utf8");
    return ["logIn", "createLoginLink", "endSession"].every((what) => text.includes(`"what":"${what}"`)) && text;
  });
  const logs = audit + secured.cluster.masters.flatMap(({ stderr }) => stderr.items).join("\n");
  t.true(secured.cluster.masters.every(({ log }) => log.length > 0));
  t.deepEqual(
    secrets.filter((secret) => logs.includes(secret)),
    [],
  );
});

test.serial("--open passes the link to the user's browser, and reports one that is missing", async (t) => {
  const program = secured.file("browser");
  await writeFile(program, `#!/bin/sh\nprintf %s "$1" > "$0.url"\n`);
  await chmod(program, 0o755);
  await openBrowser("https://h/ui/#login=a&b", { BROWSER: program });
  await eventually("the browser", async () => (await readFile(`${program}.url`, "utf8")) === "https://h/ui/#login=a&b");
  await t.throwsAsync(openBrowser("https://h/ui/", { BROWSER: `${program}-missing` }), { message: /is not installed/ });
});
