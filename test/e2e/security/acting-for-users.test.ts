/** A trusted framework serves an API and launches tasks for its users, on a secured cluster of real processes (6.11, 6.12). */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { request } from "node:https";
import test from "ava";
import { ApiClient, commandTask, connectScheduler, forOwner, serveApi, taskStateName, Users } from "../../../src/sdk/index.ts";
import { loadIdentity } from "../../../src/security/identity-file.ts";
import { eventually } from "../../support/time/eventually.ts";
import { tenantCluster } from "../../support/clusters/tenant-cluster.ts";
import { TestScheduler } from "../../support/test-scheduler.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";
import { Root } from "../../support/prerequisites.ts";

const onHost = test.serial.skipIf(Root.missing);
const PAT = { principal: "pat", secret: "password", users: ["daemon"], roles: ["*"] };
let secured, scheduler, server, standby, users;
let tasks = 0;

const taskOf = (options = {}) => commandTask({ id: `task-${tasks++}`, command: "id -un", cpus: 0.1, mem: 32, ...options });

test.before(async () => {
  secured = await tenantCluster({ masters: 2, passwords: [PAT] });
  const identity = await secured.login("framework", "services", "--role=%");
  await secured.login("framework", "bob", "--user=daemon");
  await secured.login("framework", "eve");
  await secured.login("operator", "otto");
  users = new Users({ operator: secured.operatorOf("services") });
  const handle = async ({ path, body, user, signal }) => {
    if (path === "/whoami") return { status: 200, body: JSON.stringify({ principal: user.principal }) };
    if (path === "/stream")
      return {
        status: 200,
        body: (async function* () {
          yield "open";
          await new Promise((resolve) => signal.addEventListener("abort", resolve));
        })(),
      };
    const { role = "*", ...options } = JSON.parse(Buffer.from(body).toString());
    return { status: 200, body: JSON.stringify(await user.authorizeLaunch({ role, task: taskOf(options) })) };
  };
  server = await serveApi({ ip: "127.0.0.1", port: 0, identity, users, handle });
  standby = await serveApi({ ip: "127.0.0.1", port: 0, identity, users, handle: async () => ({ status: 500 }), forwardTo: () => server.url });
  scheduler = await TestScheduler.start(secured.cluster.addresses, { identity, name: "services", user: "", webuiUrl: server.url });
});

test.after.always(async () => {
  await Promise.all([scheduler?.close(), server?.[Symbol.asyncDispose](), standby?.[Symbol.asyncDispose]()]);
  await secured?.[Symbol.asyncDispose]();
});

test.serial("6.11 a framework learns which roles its user may see", async (t) => {
  const user = await users.authenticate({ authorization: `Basic ${btoa("pat:password")}` });
  t.deepEqual(await user.mayViewRoles(["*", "bob"]), [true, false]);
});

const apiOf = (name) =>
  new ApiClient({ name: "services", operator: secured.operatorOf(name), identity: secured.file(name), timeoutMs: WAIT_TIMEOUT_MS });
const define = async (name, options = {}) => (await apiOf(name).call({ method: "POST", path: "/define", body: options })).body as any;

/** Verifies the server by its host name, as curl does. */
function send(url, { as, body, ...options }: any = {}): Promise<any> {
  const own = as && loadIdentity(secured.file(as));
  const tls = { ca: loadIdentity(secured.file("ann"))!.authorities, ...(own && { key: own.key, cert: own.chain }) };
  return new Promise((resolve, reject) => {
    const sent = request(url, { ...tls, agent: false, method: body === undefined ? "GET" : "POST", ...options }, (response) => {
      const closed = new Promise((done) => response.on("error", () => {}).once("close", done));
      response.once("data", (chunk) => resolve({ status: response.statusCode, text: String(chunk), closed }));
    });
    sent.on("error", reject).end(body);
  });
}

async function outcome(task, by = scheduler) {
  await by.launch([task]);
  const id = task.taskId.value;
  const { state, message } = await eventually(`the end of ${id}`, async () =>
    by.told(id).find((each) => !/STAGING|STARTING|RUNNING/.test(taskStateName(each.state))),
  );
  return { id, state: taskStateName(state), message };
}

onHost("6.11: a task runs with the rights of its owner, who alone among the tenants can see it and read its output", async (t) => {
  const owner = await define("bob");
  t.deepEqual(owner, { principal: "bob", defaultUser: "daemon" });
  const { id, state } = await outcome(forOwner(taskOf(), owner));
  t.is(state, "TASK_FINISHED");
  t.is((await secured.as("bob", "task", "logs", id)).out.trim(), "daemon");
  t.is((await secured.as("eve", "task", "logs", id)).code, 3);
  t.deepEqual((await secured.operatorOf("eve").tasks({ finished: true })).tasks, []);

  const running = forOwner(taskOf({ command: "sleep 600" }), owner);
  await scheduler.launch([running]);
  await scheduler.until(running.taskId!.value, "TASK_RUNNING");
  t.is((await secured.as("bob", "task", "exec", running.taskId!.value, "--", "id", "-un")).out.trim(), "daemon");
  await t.throwsAsync(secured.operatorOf("eve").killTask(running.taskId!.value), { code: "refused" });
  await secured.operatorOf("bob").killTask(running.taskId!.value);
  await scheduler.until(running.taskId!.value, "TASK_KILLED");
});

onHost("6.11: the master refuses a user, role or privilege that the owner lacks, when it is defined and when it is launched", async (t) => {
  await t.throwsAsync(define("bob", { user: "root" }), { code: "refused", message: /framework 'bob' may not run tasks as this user \(root\)/ });
  await t.throwsAsync(define("bob", { role: "eve" }), { code: "refused", message: /may not use the role eve/ });
  await t.throwsAsync(define("otto"), { code: "refused", message: /operator 'otto' may not/ });
  const owner = await define("bob");
  t.regex((await outcome(forOwner(taskOf({ user: "root" }), owner))).message, /framework 'bob' may not run tasks as this user \(root\)/);
  const container = { type: 2, networkInfos: [], volumes: [{ mode: 1, containerPath: "host", hostPath: "/etc" }] };
  t.regex((await outcome(forOwner({ ...taskOf(), container } as any, owner))).message, /framework 'bob' may not .*\/etc/);
  t.is((await outcome(forOwner(taskOf({ user: "root" }), await define("ann")))).state, "TASK_FINISHED");
});

test.serial("6.11: a framework cannot act for a principal that has not called it, or without being trusted", async (t) => {
  t.regex((await outcome(forOwner(taskOf(), { principal: "eve" }))).message, /the owner 'eve' has no rights/);
  await define("ann");
  await using other = await TestScheduler.start(secured.cluster.addresses, { identity: secured.file("eve"), user: "nobody" });
  await scheduler.call(scheduler.session.suppress());
  t.teardown(() => scheduler.session.revive());
  t.regex((await outcome(forOwner(taskOf({ user: "root" }), { principal: "ann" }), other)).message, /framework 'eve' may not authenticate users/);
  await t.throwsAsync(new Users({ operator: secured.operatorOf("eve") }).authenticate({}), { code: "refused", message: /--trusted-frameworks/ });
  await other.session.teardown();
});

onHost("10.1: a new framework gets its credential's user, and a change of user is refused unless the framework has tasks", async (t) => {
  const options = { masters: secured.cluster.addresses, identity: secured.file("bob") };
  const connect = (user) => connectScheduler({ ...options, framework: { name: "batch", id: "batch", ...(user && { user }) } });
  await scheduler.call(scheduler.session.suppress());
  t.teardown(() => scheduler.session.revive());
  await (await connect(undefined)).close();
  await t.throwsAsync(connect("nobody"), { code: "refused", message: /cannot change from 'daemon' to 'nobody'.*teardown batch/ });

  await using running = await TestScheduler.start(secured.cluster.addresses, {
    identity: options.identity,
    name: "batch",
    id: "batch",
    user: "daemon",
  });
  const task = taskOf({ command: "sleep 600" });
  await running.launch([task]);
  await running.until(task.taskId!.value, "TASK_RUNNING");
  const warned = once(process, "warning");
  await using session = await connect("nobody");
  t.like((await warned)[0], { code: "MESARCH_USER_UNCHANGED" });
  await session.update({ name: "renamed" });
  await session.teardown();
});

test.serial("6.11: viewing, stopping and changing a definition follow the table of permissions", async (t) => {
  const rightsOf = async (name) => {
    const user = await users.authenticate({ certificates: [new X509Certificate(loadIdentity(secured.file(name))!.chain).raw] });
    const actions = ["view", "stop", "change", "readSecrets"];
    const allowed = await Promise.all(actions.map((action) => user.may(action, [{ owner: { principal: "bob" } }])));
    return actions.filter((_, i) => allowed[i][0]).join(" ");
  };
  t.deepEqual(await Promise.all(["bob", "eve", "otto", "ann"].map(rightsOf)), [
    "view stop change readSecrets",
    "",
    "view stop",
    "view stop change readSecrets",
  ]);
  await t.throwsAsync(users.authenticate({ certificates: [Buffer.from("not a certificate")] }), { code: "unauthenticated" });
});

test.serial("6.12: a trusted name is reserved, and its API has a certificate for its address", async (t) => {
  const options = { identity: secured.file("eve"), name: "services", user: "nobody", webuiUrl: "https://127.0.0.1:1" };
  await t.throwsAsync(TestScheduler.start(secured.cluster.addresses, options), { message: /the framework name 'services' is reserved/ });
  t.like(await secured.operatorOf("eve").findFramework("services"), { url: server.url, principal: "services", isConnected: true });
  await t.throwsAsync(secured.operatorOf("eve").findFramework("other"), { code: "not_found", message: /--trusted-frameworks/ });
  t.like(await send(`${server.url}/whoami`, { auth: "pat:password" }), { status: 200, text: '{"principal":"pat"}' });
});

test.serial("6.12: the client sends nothing to a server that has another principal's certificate", async (t) => {
  let received = 0;
  await using impostor = await serveApi({
    ip: "127.0.0.1",
    port: 0,
    identity: secured.file("eve"),
    users,
    handle: async () => ({ status: 200 }),
    handlePublic: () => void received++,
  });
  const operator = { findFramework: async () => ({ frameworkId: "", principal: "services", url: impostor.url, isConnected: true }) };
  const client = new ApiClient({ name: "services", operator, identity: secured.file("bob"), timeoutMs: 3_000 });
  await t.throwsAsync(client.call({ path: "/whoami" }), { message: /does not have a certificate of framework 'services'/ });
  t.is(received, 0);
});

test.serial("6.12: a standby forwards the caller's identity, and no user can claim another one", async (t) => {
  for (const { url } of [server, standby]) {
    t.is((await send(`${url}/whoami`, { as: "bob" })).text, '{"principal":"bob"}');
    t.is((await send(`${url}/whoami`)).status, 401);
    t.is((await send(`${url}/whoami`, { auth: "pat:wrong" })).status, 401);
    t.is((await send(`${url}/define`, { as: "bob", body: "{}", headers: { origin: "https://example.org" } })).status, 403);
    t.is((await send(`${url}/define`, { as: "bob", body: "", headers: { "content-length": 5 << 20 } })).status, 413);
  }
  const headers = { "mesarch-forwarded": new X509Certificate(loadIdentity(secured.file("ann"))!.chain).raw.toString("base64") };
  t.is((await send(`${server.url}/whoami`, { as: "eve", headers })).text, '{"principal":"eve"}');
  t.is((await send(`${server.url}/whoami`, { headers })).status, 401);
});

onHost("6.11: the rights of an owner with a password are those in the credentials file at the time of the launch", async (t) => {
  const owner = JSON.parse((await send(`${server.url}/define`, { auth: "pat:password", body: "{}" })).text);
  t.is((await outcome(forOwner(taskOf(), owner))).state, "TASK_FINISHED");
  const refusedWith = async (entry, pattern) => {
    await secured.setPasswords([entry]);
    for (const master of secured.cluster.masters) master.kill("SIGHUP");
    await eventually(String(pattern), async () => pattern.test((await outcome(forOwner(taskOf(), owner))).message ?? ""));
  };
  await refusedWith({ ...PAT, users: ["nobody"] }, /may not run tasks as this user \(daemon\)/);
  await refusedWith({ ...PAT, principal: "other" }, /no longer in the credentials file/);
});

onHost("6.11: an owner outlives the leader, loses its rights and streams when revoked, and regains them by logging in again", async (t) => {
  const owner = await define("bob");
  const { leader } = await secured.operator.status();
  await secured.cluster.kill(secured.cluster.masters.find(({ name }) => name === leader));
  t.is((await outcome(forOwner(taskOf(), owner))).state, "TASK_FINISHED");

  const stream = await send(`${server.url}/stream`, { as: "bob" });
  t.is(stream.text, "open");
  await secured.admin("identity", "revoke", "--principal=bob");
  t.regex((await outcome(forOwner(taskOf(), owner))).message, /the owner 'bob' has no rights/);
  await stream.closed;
  await secured.login("framework", "bob", "--user=daemon");
  t.is((await outcome(forOwner(taskOf(), await define("bob")))).state, "TASK_FINISHED");
  const entry = /"principal":"services".*"what":"act for a user".*"principal":"bob"/;
  await eventually("the audit entry", () => entry.test(readFileSync(secured.file("audit"), "utf8")));
});
