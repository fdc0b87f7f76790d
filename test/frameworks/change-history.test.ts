/** The real services and cron frameworks on the store of a real leader's machine. */
import { EventEmitter, on } from "node:events";
import test, { type ExecutionContext } from "ava";
import { withAuthor } from "../../src/frameworks/common/change-history.ts";
import { handleRequest as handleCron } from "../../src/frameworks/cron/api/api.ts";
import { Cron } from "../../src/frameworks/cron/cron.ts";
import { handleRequest } from "../../src/frameworks/services/assembly/endpoints.ts";
import { encodeChange } from "../../src/sdk/store/store.ts";
import { actionsOf, pageOf } from "../core/master/kit/history.ts";
import { InstanceDouble } from "../core/master/kit/instance-double.ts";
import { Scenario } from "../core/master/kit/scenario.ts";
import { idle, startApi, userOf } from "./services/api/in-process.ts";

/** After `writesLeft` further writes, its term is over. The last of them is applied, but gets no reply. */
function connect(instance: InstanceDouble) {
  const call = ($case: string, value: object) => instance.store({ $case, value }).store;
  const store = {
    writesLeft: Infinity,
    usage: call("get", { key: "x" }).usage,
    get: async (key) => call("get", { key }).entries[0],
    list: async ({ prefix = "" }) => call("list", { prefix, after: "", limit: 0 }),
    async *entries(prefix = "") {
      for (let page = { next: "" }; page.next !== undefined;) yield* (page = call("list", { prefix, after: page.next, limit: 0 })).entries;
    },
    async write(changes) {
      const reply = store.writesLeft > 0 ? instance.write(changes.map(encodeChange)) : undefined;
      if (--store.writesLeft <= 0) throw new Error("the term has ended");
      if (reply.code !== 200) throw new Error(reply.message);
      return reply.store.version;
    },
  };
  return store;
}

function clientOf(handle, context) {
  return async (route: string, body?: unknown, principal: string = "shop") => {
    const [method, target] = route.split(" ");
    const { pathname: path, searchParams: query } = new URL(target, "http://localhost");
    const user = { ...userOf(principal), holder: "alice", credentialId: "c1" };
    const headers = { "idempotency-key": query.get("key") ?? undefined };
    const content = Buffer.from(typeof body === "string" ? body : (JSON.stringify(body) ?? ""));
    const request = { method, path, query, headers, body: content, address: "10.0.0.2", clientAddress: "192.0.2.7", user, signal: context.signal };
    const response = await withAuthor({ request, traceparent: undefined, entries: [] }, () => handle(context, request));
    return JSON.parse((await Array.fromAsync(response.body ?? "null")).join(""));
  };
}

async function servicesTerm(t: ExecutionContext, instance: InstanceDouble) {
  const store = connect(instance);
  const { context, queries } = await startApi(t, {}, store);
  context.services.done.catch(() => {});
  return { store, queries, call: clientOf(handleRequest, context) };
}

async function cronTerm(t: ExecutionContext, instance: InstanceDouble) {
  const [store, end] = [connect(instance), new AbortController()];
  const { signal } = end;
  t.teardown(() => end.abort());
  const calls = ["revive", "suppress", "reconcile", "update"].map((name) => [name, async () => {}]);
  const session = { leader: {}, frameworkId: "f", events: on(new EventEmitter(), "event", { signal }), ...Object.fromEntries(calls) };
  const cron = await Cron.start({ number: instance.sequence + 1, generation: 0, session, store, signal }, { log: { warn: () => {} } });
  cron.done.catch(() => {});
  const cluster = { read: async () => undefined, rolesWithQuota: async () => [] };
  return { store, cron, call: clientOf(handleCron, { cron, cluster, signal }) };
}

const shop = (count: number, fields: object = {}) => ({ id: "/shop", apps: Array.from({ length: count }, (_, i) => idle(`s${i}`, fields)) });
const memoryOf = ({ queries }) => queries.serviceIds().map((id) => queries.definition(id).app.mem);
const job = (fields: object = {}) => ({ name: "report", command: "true", schedule: "0 3 1 1 *", ...fields });

/** `stored` counts the changes of the request that a new term finds. */
const requests = [
  { route: "PUT /mesarch/v1/services?force=true&requestId=1", body: shop(2, { mem: 77 }), all: 2 },
  // With this many services, a write ends between the entries and the deletion of the journal's mark.
  { route: "PUT /mesarch/v1/services?force=true&requestId=1", body: shop(52, { mem: 77 }), all: 52, size: 52 },
  {
    route: "POST /mesarch/v1/restart/shop?force=true&requestId=1",
    all: 2,
    stored: ({ queries }) => queries.serviceIds().filter((id) => queries.definitionVersions(id).length > 1).length,
  },
  {
    route: "DELETE /mesarch/v1/services/shop?force=true&requestId=1",
    all: 2,
    stored: ({ queries }) => (queries.serviceIds().some((id) => queries.service(id)?.deployment?.action !== "stop") ? 0 : 2),
  },
  { route: "PUT /mesarch/v1/secrets/key", body: "hunter2", all: 1, stored: ({ queries }) => queries.secretNames("shop").length },
];

for (const { route, body, all, size = 2, stored = (term) => memoryOf(term).filter((mem) => mem === 77).length } of requests) {
  test(`31.3, I94 ${route} on ${size} services has its entries once, after a takeover and a failover at any write`, async (t) => {
    for (let writes = 0, isCut = true; isCut; writes += 1) {
      const s = new Scenario();
      const instance = new InstanceDouble(s, "a");
      const first = await servicesTerm(t, instance);
      await first.call("PUT /mesarch/v1/services", shop(size));
      await first.call("PUT /mesarch/v1/services", shop(size));
      const added = () => actionsOf(s).length - size;
      first.store.writesLeft = writes;
      isCut = await first.call(route, body).then(
        () => false,
        () => true,
      );
      first.store.writesLeft = 0;
      s.failover();
      instance.subscribe();
      const second = await servicesTerm(t, instance);
      t.is(added(), stored(second), `after ${writes} writes`);
      await second.call(route, body);
      t.deepEqual([added(), stored(second)], [all, all], `repeated after ${writes} writes`);
    }
  });
}

test("31.3, I94 a job and a run have their entries once, after a takeover at any write", async (t) => {
  for (const writes of [0, 1]) {
    const s = new Scenario();
    const instance = new InstanceDouble(s, "a");
    let term = await cronTerm(t, instance);
    const expected = [];
    for (const [route, body, action] of [
      ["PUT /mesarch/v1/jobs", job(), "job.create"],
      ["PUT /mesarch/v1/jobs", job({ mem: 77 }), "job.update"],
      ["POST /mesarch/v1/jobs/report/runs?key=1", undefined, "job.run"],
      ["PUT /mesarch/v1/jobs/report/pause", undefined, "job.pause"],
    ]) {
      await term.cron.history("report");
      term.store.writesLeft = writes;
      await t.throwsAsync(term.call(route, body));
      t.is(actionsOf(s).length, expected.length + writes, route);
      term = await cronTerm(t, instance);
      await term.call(route, body);
      t.deepEqual(actionsOf(s), (expected.push(`${action} report`), expected));
    }
    await term.call("DELETE /mesarch/v1/jobs/report");
    t.deepEqual(
      pageOf(s).entries.map(({ action, fields }) => [action, ...fields].join(" ")),
      ["job.remove", "job.pause", "job.run", "job.update mem", "job.create"],
    );
  }
});

test("31.1 an entry names its author, the version and the changed fields, and no values or previews", async (t) => {
  const s = new Scenario();
  const { call } = await servicesTerm(t, new InstanceDouble(s, "a"));
  await call("PUT /mesarch/v1/services?dryRun=true", shop(1));
  await call("PUT /mesarch/v1/secrets/key?dryRun=true", "hunter2");
  t.deepEqual(actionsOf(s), []);
  await call("PUT /mesarch/v1/services", shop(1, { env: { PASSWORD: "hunter1" } }));
  await call("PUT /mesarch/v1/secrets/key", "hunter2");
  const { version } = await call("PUT /mesarch/v1/services?force=true&note=3f2a", shop(1, { env: { PASSWORD: "hunter3" }, cmd: "hunter4" }), "admin");
  const [{ fields, ...newest }] = pageOf(s).entries;
  t.like(newest, {
    holder: "alice",
    team: "admin",
    credential: "c1",
    address: "192.0.2.7",
    action: "service.update",
    subject: "/shop/s0",
    owner: "shop",
    version,
    note: "3f2a",
  });
  t.deepEqual(fields.toSorted(), ["cmd", "env.PASSWORD"]);
  await call("PUT /mesarch/v1/services?force=true", { id: "/empty", apps: [] });
  await call("PUT /mesarch/v1/scale/shop/s0?instances=1&force=true");
  await call("DELETE /mesarch/v1/secrets/key");
  t.deepEqual(actionsOf(s).slice(3), ["group.create /empty", "service.scale /shop/s0", "secret.remove key"]);
  t.notRegex(JSON.stringify(pageOf(s)), /hunter/);
});

test("a dry run names the services in the file's groups that the file lacks", async (t) => {
  const { call } = await servicesTerm(t, new InstanceDouble(new Scenario(), "a"));
  await call("PUT /mesarch/v1/services", shop(3));
  await call("PUT /mesarch/v1/services", idle("/other/web"));
  const unlisted = async (query: string) => (await call(`PUT /mesarch/v1/services?dryRun=true&unlisted=true&force=true&${query}`, shop(1))).unlisted;
  t.deepEqual(await unlisted(""), ["/shop/s1", "/shop/s2"]);
  t.deepEqual(await unlisted("spare=shop/s1"), ["/shop/s2"]);
  t.deepEqual(await unlisted("prune=true"), []);
});

test("the preview of a job shows its differences without secrets, refuses what apply refuses, and stores nothing", async (t) => {
  const s = new Scenario();
  const { call, cron } = await cronTerm(t, new InstanceDouble(s, "a"));
  const preview = (body, query = "", principal?) => call(`POST /mesarch/v1/job-previews?${query}`, body, principal);
  const withVariable = (value: string) => job({ environmentVariables: [{ name: "KEY", value }] });
  t.like(await preview(job()), { action: "created" });
  const child = { name: "child", command: "true", parents: ["report"] };
  await t.throwsAsync(preview(child), { message: /'report' not found/ });
  t.like(await preview(child, "planned=report"), { action: "created" });
  t.deepEqual(cron.names(), []);
  await call("PUT /mesarch/v1/jobs", withVariable("hunter1"));
  t.like(await preview(withVariable("hunter1")), { action: "unchanged" });
  const changed = await preview({ ...withVariable("hunter2"), disabled: true });
  t.deepEqual(
    changed.differences.map(({ field }) => field),
    ["environmentVariables", "disabled"],
  );
  t.notRegex(JSON.stringify(changed), /hunter/);
  t.regex(JSON.stringify(await preview(withVariable("hunter2"), "showSecrets=true")), /hunter1.*hunter2/);
  await t.throwsAsync(preview(job(), "", "ads"), { code: "refused" });
  await t.throwsAsync(preview(child, "planned=report", "ads"), { message: /'report' not found/ });
  t.deepEqual(actionsOf(s), ["job.create report"]);
});
