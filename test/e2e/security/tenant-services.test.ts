/** The services framework on a secured cluster: a caller can do nothing through it that its own permissions forbid (6.11). */
import { readFileSync, writeFileSync } from "node:fs";
import test from "ava";
import { ApiClient } from "../../../src/sdk/index.ts";
import { eventually } from "../../support/time/eventually.ts";
import { tenantCluster } from "../../support/clusters/tenant-cluster.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";
import { startServices } from "../../support/clusters/web-service.ts";
import { webhookServer } from "../../support/fakes/webhook-server.ts";
import { Root } from "../../support/prerequisites.ts";

const onHost = test.serial.skipIf(Root.missing);
let secured;

test.before(async () => {
  if (Root.missing) return;
  secured = await tenantCluster();
  writeFileSync(secured.file("token"), await secured.admin("token", "create", "framework", "services", "--role=%"));
  await startServices(
    secured.cluster,
    `--token=${secured.file("token")}`,
    `--identity=${secured.file("services")}`,
    `--audit-log=${secured.file("services-audit")}`,
  );
  await secured.login("framework", "bob", "--user=daemon");
  await secured.login("framework", "eve");
  await secured.login("operator", "otto");
});
test.after.always(() => secured?.[Symbol.asyncDispose]());

const service = (name, ...args) => secured.cluster.command("service", ...args, `--identity=${secured.file(name)}`);
const data = (name, ...args) => secured.cluster.command("data", ...args, `--identity=${secured.file(name)}`);
const secret = (name, ...args) => secured.cluster.command("secret", ...args, `--identity=${secured.file(name)}`);
function apply(name, definition) {
  writeFileSync(secured.file("definition.json"), JSON.stringify(definition));
  return service(name, "apply", secured.file("definition.json"));
}
async function api(name, method, path, body?): Promise<any> {
  const client = new ApiClient({ name: "services", operator: secured.operatorOf(name), identity: secured.file(name), timeoutMs: WAIT_TIMEOUT_MS });
  return client.call({ method, path, body }).catch((error) => error.cause);
}
const SLEEPER = { cmd: "sleep 600", cpus: 0.1, mem: 32 };
const DATABASE = {
  ...SLEEPER,
  id: "db",
  cmd: "echo $(id -un) $PASSWORD; sleep 600",
  env: { PLAIN: "private", PASSWORD: { secret: "p" } },
  secrets: { p: { source: "password" } },
};

onHost("6.11: a service runs as its owner's user with its owner's secret, which no other tenant can use", async (t) => {
  writeFileSync(secured.file("secret"), "swordfish");
  t.is((await secret("bob", "set", "password", secured.file("secret"))).code, 0);
  t.like(await apply("bob", { id: "bob", apps: [DATABASE] }), { code: 0 });
  await eventually("the output", async () => (await service("bob", "logs", "bob/db")).out === "0 | daemon swordfish\n");
  t.regex((await apply("eve", DATABASE)).err, /principal 'eve' has no secret named "password"/);
  t.is((await secret("eve", "list")).out, "NAME  CHANGED  RUNNING WITH AN OLD VALUE\n");
  const entry = /"principal":"bob".*"what":"PUT".*secrets\/password.*"code":200/;
  await eventually("the audit entry", () => entry.test(readFileSync(secured.file("services-audit"), "utf8")));
});

onHost("setting and listing secrets name the services that run with an old value", async (t) => {
  const set = async (value) => {
    writeFileSync(secured.file("secret"), value);
    return (await secret("bob", "set", "password", secured.file("secret"))).err;
  };
  t.is(await set("swordfish"), "secret password is unchanged\n");
  t.is(await set("other"), "secret password is stored; still running with an old value: /bob/db; run: mesarch service restart /bob/db\n");
  t.regex((await secret("bob", "list")).out, /^password +\w+ ago +\/bob\/db$/m);
  t.is(await set("swordfish"), "secret password is stored\n");
  t.like(JSON.parse((await secret("bob", "list", "-o", "json")).out).items, [{ name: "password", outdatedServices: [] }]);
});

onHost("only an admin can use notification channels, and no output or audit entry has their URL", async (t) => {
  await using hook = await webhookServer();
  const notify = (name, ...args) => secured.as(name, "notify", ...args);
  writeFileSync(secured.file("url"), `${hook.url}/hooks/hunter2\n`);
  const add = ["add", "ops", "--webhook", `@${secured.file("url")}`];
  t.regex((await notify("ann", ...add)).err, /channel ops is added/);
  t.regex((await notify("ann", ...add)).err, /channel ops is unchanged/);
  const refused = [await notify("bob", ...add), await notify("bob", "test", "ops"), await notify("otto", "list"), await notify("otto", "rm", "ops")];
  t.deepEqual(
    refused.map(({ code }) => code),
    [4, 4, 4, 4],
  );
  t.like(await notify("ann", "test"), { code: 0 });
  t.like(hook.requests, [{ path: "/hooks/hunter2", body: { event: "test", cluster: (await secured.operator.status()).clusterId } }]);

  hook.respond = (response) => response.writeHead(403).end("invalid_token");
  const failed = await Promise.all([1, 2, 3].map(() => notify("ann", "test", "ops")));
  t.is(failed[0].code, 1);
  t.regex(failed[0].out, /failed: .* status 403: invalid_token/);
  const status = await secured.as("ann", "status");
  t.is(status.code, 5);
  t.regex(status.out, /^Warning +notification channel ops keeps failing/m);
  t.notRegex((await secured.as("otto", "status")).out, /notification/);
  const shown = [failed, status, await notify("ann", "list", "-o", "json"), readFileSync(secured.file("services-audit"), "utf8")];
  t.notRegex(JSON.stringify(shown), /hunter2/);
  t.is((await notify("ann", "remove", "ops")).code, 0);
  t.is((await notify("ann", "test", "ops")).code, 3);
});

onHost("6.11: another tenant sees nothing of a service, and cannot change it or define one in its group", async (t) => {
  t.regex((await service("bob", "logs", "bob/db", "--since=1h", "-t")).out, /^0 \w{8} \| \S+Z daemon swordfish\n$/);
  t.like(await service("eve", "logs", "bob/db", "--since=1h"), { code: 3, out: "" });
  const { tasks } = (await api("bob", "GET", "/v2/tasks")).body;
  for (const path of ["/v2/apps", "/v2/apps?embed=apps.tasks", "/v2/groups", "/v2/tasks", "/v2/queue", "/v2/deployments", "/mesarch/v1/services"]) {
    const { status, body } = await api("eve", "GET", path);
    t.deepEqual([status, JSON.stringify(body).includes("bob")], [200, false], path);
  }
  const attempts = [
    ["GET", "/v2/apps/bob/db", undefined, 404],
    ["GET", "/v2/apps/bob/db/versions", undefined, 404],
    ["GET", "/v2/groups/bob", undefined, 404],
    ["GET", "/mesarch/v1/discovery", undefined, 403],
    ["GET", "/mesarch/v1/discovery/db.bob", undefined, 403],
    ["GET", "/metrics", undefined, 403],
    ["PUT", "/v2/apps/bob/db", { instances: 0 }, 404],
    ["PUT", "/v2/apps/bob/db", { mem: 64 }, 403],
    ["PUT", "/v2/apps/bob/db?partialUpdate=false", SLEEPER, 403],
    ["PUT", "/v2/apps/bob/other", SLEEPER, 403],
    ["PUT", "/v2/groups", { id: "/", groups: [] }, 403],
    ["PUT", "/v2/groups/bob", { scaleBy: 2 }, 403],
    ["POST", "/v2/apps/bob/db/restart", undefined, 404],
    ["POST", "/mesarch/v1/restart/bob", undefined, 403],
    ["POST", "/v2/tasks/delete", { ids: [tasks[0].id] }, 404],
    ["DELETE", `/v2/apps/bob/db/tasks/${tasks[0].id}`, undefined, 404],
    ["DELETE", "/v2/groups/bob", undefined, 403],
    ["DELETE", "/v2/groups", undefined, 403],
  ];
  for (const [method, path, body, status] of attempts) t.is((await api("eve", method, path, body)).status, status, `${method} ${path}`);
  t.deepEqual((await api("bob", "GET", "/v2/tasks")).body.tasks, tasks);
});

onHost("6.11: a tenant gets no user, role or host path through a service that it lacks itself", async (t) => {
  const container = { type: "MESOS", volumes: [{ containerPath: "etc", hostPath: "/etc", mode: "RW" }] };
  for (const [more, reason] of [
    [{ user: "root" }, /as this user \(root\)/],
    [{ user: "daemon" }, /as this user/],
    [{ role: "bob" }, /may not use the role bob/],
    [{ container }, /\/etc/],
  ] as any) {
    const { code, err } = await apply("eve", { ...SLEEPER, id: "mine", ...more });
    t.is(code, 4);
    t.regex(err, reason);
  }
  const volumes = [{ containerPath: "data", mode: "RW", persistent: { size: 16 } }];
  t.like(await apply("eve", { ...SLEEPER, id: "mine", role: "eve", container: { type: "MESOS", volumes } }), { code: 0 });
  t.is((await service("eve", "remove", "mine")).code, 0);
});

onHost("6.11: an operator sees a service without its environment and may stop it, and an admin may change it for its owner", async (t) => {
  t.is((await api("otto", "GET", "/v2/apps/bob/db")).body.app.env.PLAIN, "(hidden)");
  t.is((await api("bob", "GET", "/v2/apps/bob/db")).body.app.env.PLAIN, "private");
  t.is((await service("otto", "scale", "bob/db", "2")).code, 4);
  t.is((await service("otto", "scale", "bob/db", "0")).code, 0);
  t.is((await service("ann", "scale", "bob/db", "1")).code, 0);
  await eventually("the output", async () => (await service("bob", "logs", "bob/db")).out === "0 | daemon swordfish\n");
});

onHost("6.11: a tenant cannot put a group around another's service, or take a DNS name in another's group", async (t) => {
  const idle = { ...SLEEPER, instances: 0 };
  t.is((await api("bob", "PUT", "/v2/apps/shop/web", idle)).status, 201);
  t.is((await api("eve", "PUT", "/v2/groups/shop", { id: "/shop" })).status, 403);
  t.is((await api("eve", "PUT", "/v2/apps/cache.bob", idle)).status, 403);
  t.is((await api("eve", "PUT", "/v2/apps/cache.eve", idle)).status, 201);
  t.true((await api("ann", "PUT", "/v2/groups/shop", { id: "/shop" })).status < 300);
  t.is((await api("bob", "PUT", "/v2/apps/shop/web?force=true", { mem: 64 })).status, 200);
});

onHost("6.11: an operator may suspend a service with volumes, but only its owner may destroy them", async (t) => {
  const container = { type: "MESOS", volumes: [{ containerPath: "data", mode: "RW", persistent: { size: 16 } }] };
  t.regex((await apply("eve", { ...SLEEPER, id: "data", container })).err, /may not use the role services.*Set the field role/s);
  t.like(await apply("eve", { ...SLEEPER, id: "data", role: "eve", container }), { code: 0 });
  t.is((await service("otto", "scale", "data", "0")).code, 0);
  t.is((await service("otto", "remove", "data")).code, 4);
  t.is((await service("eve", "remove", "data")).code, 0);
});

onHost("6.11: only the owner and admins restore, wipe or purge volumes, and another tenant does not see them", async (t) => {
  t.notRegex((await data("bob", "kept")).out, /data/);
  t.regex((await data("otto", "kept")).out, /\/data /);
  const codes = (run, ...args) => Promise.all(["bob", "otto"].map(async (name) => (await run(name, ...args)).code));
  t.deepEqual(await codes(service, "restore", "data"), [3, 4]);
  t.deepEqual(await codes(data, "purge", "data", "--yes"), [3, 4]);
  t.like(await service("ann", "restore", "data"), { code: 0 });
  t.deepEqual(await codes(data, "wipe", "data", "0", "--yes"), [3, 4]);
  const container = { type: "MESOS", volumes: [{ containerPath: "data", mode: "RW", persistent: { size: 32 } }] };
  t.like(await apply("eve", { ...SLEEPER, id: "data", role: "eve", container }), { code: 0 });
  t.like((await api("eve", "GET", "/mesarch/v1/volumes/data")).body, [{ size: 32 }]);
  t.like(await data("eve", "purge", "mine", "--yes"), { code: 0 });
});

onHost("6.11: an owner whose new credential lists another user gets that user for the services that it applies again", async (t) => {
  await secured.login("framework", "bob", "--user=nobody");
  t.like(await apply("bob", { id: "bob", apps: [DATABASE] }), { code: 0 });
  t.like(await service("bob", "restart", "bob/db"), { code: 0 });
  await eventually("the output", async () => (await service("bob", "logs", "bob/db")).out === "0 | nobody swordfish\n");
});

test.serial("6.12: the daemon of a principal that is not trusted stops with the remedy", async (t) => {
  secured ??= await tenantCluster();
  const identity = await secured.login("framework", "untrusted");
  const { process: daemon } = await startServices(secured.cluster, `--identity=${identity}`);
  await daemon.logged("the certificate does not name 127.0.0.1, so clients such as curl will reject the API at that address");
  t.is((await daemon.exited).code, 4);
  await eventually("the message", async () => daemon.stderr.items.join("\n").includes("--trusted-frameworks"));
});

onHost("apply names a service that escapes its owner's quota, and a team with a token for one role cannot escape", async (t) => {
  await secured.login("framework", "team", "--role=eng");
  for (const role of ["eng", "eve"]) await secured.admin("quota", "set", role, "--limit=cpus:0.1", "--force");
  const escaping = await apply("eve", { ...SLEEPER, id: "escaping", instances: 0 });
  t.is(escaping.code, 0, escaping.err);
  t.regex(escaping.err, /warning: \/escaping runs in the role \*, outside the quota of the role eve\. Set role: eve/);
  const refused = await apply("team", { ...SLEEPER, id: "team" });
  t.is(refused.code, 4);
  t.regex(refused.err, /may not use the role \*/);
  const withoutQuota = await apply("bob", { ...SLEEPER, id: "unlimited", instances: 0 });
  for (const { code, err } of [withoutQuota, await apply("team", { ...SLEEPER, id: "team", role: "eng" })]) {
    t.is(code, 0, err);
    t.notRegex(err, /outside the quota/);
  }
  t.like(await service("team", "scale", "team", "2", "--detach"), { code: 0 });
  await eventually("the wait for the quota", async () => /waiting.*quota/.test((await service("team", "status", "team")).out));
});
