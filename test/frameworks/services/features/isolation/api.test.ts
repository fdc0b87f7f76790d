import test from "ava";
import { requestAccess } from "../../../../../src/cli/run/network-access.ts";
import { buildTask } from "../../../../../src/cli/run/task-options.ts";
import { DNS_SEARCH_VARIABLE } from "../../../../../src/core/model/network/service-dns.ts";
import { documentOf } from "../../../../../src/frameworks/common/documents/document.ts";
import { searchDomain } from "../../../../../src/frameworks/common/search-domain.ts";
import { CLIENT_HEADER, NETWORK_ACCESS_PATH, SERVICE_ACCESS_PATH } from "../../../../../src/frameworks/common/service-access.ts";
import { accessRequestOf } from "../../../../../src/frameworks/cron/jobs/job.ts";
import { readJob } from "../../../../../src/frameworks/cron/jobs/read-job.ts";
import { taskInfoOf } from "../../../../../src/frameworks/cron/jobs/task-info.ts";
import { clientOf, idle, startApi } from "../../api/in-process.ts";

const APPLY = "PUT /mesarch/v1/services";
const contained = (id: string, fields = {}) => idle(id, { networks: [{ name: "cluster" }], ...fields });

async function startShop(t, isIsolated = true) {
  const { context } = await startApi(t, { settings: { dnsDomain: "services.mesarch" } });
  const call = clientOf({ ...context, isIsolated: async () => isIsolated, cronPrincipal: async () => "cron" });
  const apps = [contained("db", { networkGroups: ["shop_back"] }), contained("web", { networkGroups: ["shop_back", "shop_front"] })];
  t.deepEqual((await call(APPLY, { id: "/shop", apps }, "admin")).warnings, []);
  return call;
}

test("a job joins all groups of its project, unless it names its own", async (t) => {
  const call = await startShop(t);
  const groupsOf = async (fields, owner = "admin") => {
    const { spec } = readJob(documentOf({ name: "dump", command: "true", container: { image: "a", networkName: "cluster" }, ...fields }));
    const request = accessRequestOf(spec, owner);
    const access = request && (await call(`POST ${SERVICE_ACCESS_PATH}`, request, "cron", { [CLIENT_HEADER]: "cron" }));
    return taskInfoOf(spec, { taskId: "t", host: "h", dueAt: 0, attempt: 1, hostPorts: [], access }).container.networkInfos[0].groups;
  };
  t.deepEqual(await groupsOf({ serviceGroup: "shop" }), ["/shop", "shop_back", "shop_front"]);
  t.deepEqual(await groupsOf({ serviceGroup: "shop" }, "eve"), ["/shop"]);
  t.deepEqual(await groupsOf({ serviceGroup: "shop", networkGroups: ["shop_front"] }), ["shop_front"]);
  t.deepEqual(await groupsOf({ networkGroups: ["b", "a"] }), ["a", "b"]);
  t.deepEqual(await groupsOf({}), []);
});

test("mesarch run gets the groups and short names of its user's project", async (t) => {
  const call = await startShop(t);
  const services = { call: async ({ path, body }) => ({ body: await call(`POST ${path}`, body, "admin") }) };
  const access = await requestAccess(services, { serviceGroup: "shop" });
  const task = buildTask({ name: "run", command: "true", cpus: 0.1, mem: 32, container: { network: "cluster" } }, { access }, []);
  t.deepEqual(task.container.networkInfos[0].groups, ["/shop", "shop_back", "shop_front"]);
  const variable = task.command.environment.variables.find(({ name }) => name === DNS_SEARCH_VARIABLE);
  t.is(variable.value, searchDomain("/shop", "admin", "services.mesarch"));
});

test("a user gets neither the secrets nor the groups of another owner, and a deploy token gets nothing", async (t) => {
  const call = await startShop(t);
  await call("PUT /mesarch/v1/secrets/key", "value", "admin");
  const request = { owner: "admin", secrets: ["key"], group: "/shop" };
  const { secrets, networkGroups } = await call(`POST ${NETWORK_ACCESS_PATH}`, request, "eve");
  t.deepEqual([secrets, networkGroups], [{}, ["/shop"]]);
  t.like(await call(`POST ${NETWORK_ACCESS_PATH}`, request, "ci"), { code: "refused" });
});

test("on an isolated network, apply warns about a named service that refuses the client", async (t) => {
  const client = contained("/reports/job", { env: { URL: "postgres://u@0.db.shop.services.mesarch:5432/x" } });
  const call = await startShop(t);
  const { warnings } = await call(APPLY, client, "bob");
  t.regex(warnings.join(), /^\/reports\/job names \/shop\/db.* Add \{"owner":"bob","group":"\/reports"\} to allowFrom of \/shop\/db\.$/);
  await call(APPLY, contained("/shop/db", { allowFrom: [{ owner: "bob", group: "/reports" }] }), "admin");
  t.deepEqual((await call(APPLY, client, "bob")).warnings, []);
  t.deepEqual((await (await startShop(t, false))(APPLY, client, "bob")).warnings, []);
});

test("apply warns about a new allowFrom or outbound only while the network is not isolated", async (t) => {
  const db = contained("/shop/db", { allowFrom: ["/reports"], outbound: false });
  const call = await startShop(t, false);
  t.regex((await call(APPLY, db, "admin")).warnings.join(), /^\/shop\/db: allowFrom has no effect until.*\/shop\/db: outbound has no effect until/);
  t.deepEqual((await call(APPLY, db, "admin")).warnings, []);
  t.deepEqual((await (await startShop(t))(APPLY, db, "admin")).warnings, []);
});

test("a cluster that lacks isolation refuses a new allowFrom or outbound in every API, unless the caller prepares for isolation", async (t) => {
  const { context } = await startApi(t);
  const call = clientOf({ ...context, lacksIsolation: async () => true });
  for (const [name, value] of Object.entries({ allowFrom: ["/reports"], outbound: false })) {
    const app = contained(`/${name.toLowerCase()}`, { [name]: value });
    for (const route of [APPLY, "POST /v2/apps"]) t.regex((await call(route, app)).message, new RegExp(`: ${name}.* would have no effect`));
    t.is((await call(`${APPLY}?beforeIsolation=true`, app)).code, undefined);
    t.is((await call(APPLY, { ...app, mem: 64 })).code, undefined);
  }
  t.is((await call(APPLY, contained("/open", { allowFrom: ["*"] }))).code, undefined);
  t.regex((await call(APPLY, contained("/open", { allowFrom: ["/reports"] }))).message, /allowFrom would have no effect/);
});

test("Marathon's API rolls a list of apps back to a stored outbound: false on a cluster that lacks isolation", async (t) => {
  const { context, queries } = await startApi(t);
  const call = clientOf({ ...context, lacksIsolation: async () => true });
  const { version } = await call(`${APPLY}?beforeIsolation=true`, contained("/db", { outbound: false }));
  await call(APPLY, contained("/db", { mem: 64 }));
  const added = contained("/other", { outbound: false });
  t.regex((await call("PUT /v2/apps?force=true", [added, { id: "/db", version }])).message, /^\/other: outbound.* would have no effect/);
  t.is((await call("PUT /v2/apps?force=true", [{ id: "/db", version }])).message, undefined);
  t.false(queries.definition("/db").app.outbound);
});

test("apply warns if a service has more kinds of clients than its policy holds", async (t) => {
  const call = await startShop(t);
  const apps = Array.from({ length: 260 }, (_, i) => contained(`/p${i}/web`));
  t.deepEqual((await call(APPLY, apps, "bob")).warnings, []);
  const { warnings } = await call(APPLY, contained("/shop/db", { allowFrom: [{ owner: "bob" }] }), "admin");
  t.regex(warnings.join(), /^\/shop\/db: its clients have more than 256 combinations/);
});

test("a dry run judges the number of clients as it would be after its changes", async (t) => {
  const call = await startShop(t);
  const apps = Array.from({ length: 260 }, (_, i) => contained(`/p${i}/web`));
  const server = contained("/hub/db", { allowFrom: [{ owner: "bob" }] });
  const warningsOf = async (clients): Promise<string> => (await call(`${APPLY}?dryRun=true`, [server, ...clients], "bob")).warnings.join();
  await call(APPLY, apps.slice(0, 250), "bob");
  t.is(await warningsOf([]), "");
  t.regex(await warningsOf(apps.slice(250)), /^\/hub\/db: its clients have more than/);
  await call(APPLY, apps.slice(250), "bob");
  t.is(await warningsOf(apps.slice(250).map((app) => ({ ...app, networkGroups: ["shared"] }))), "");
  t.regex(await warningsOf([]), /^\/hub\/db: its clients have more than/);
});

test("apply also warns about templates, nested groups, dependencies and backup repositories", async (t) => {
  const call = await startShop(t);
  await call(APPLY, [contained("/blog/data/db"), contained("/store/s3")], "admin");
  const warningsOf = async (fields): Promise<string> => (await call(`${APPLY}?dryRun=true`, contained("/blog/web", fields), "admin")).warnings.join();
  t.regex(await warningsOf({ templates: [{ env: "DB", text: "db.shop.services.mesarch" }] }), /^\/blog\/web names \/shop\/db,/);
  t.regex(await warningsOf({ env: { DB: "db.shop.marathon.mesos" } }), /^\/blog\/web names \/shop\/db,/);
  t.regex(await warningsOf({ env: { DB: "db.data:5432" } }), /Add \{"group":"\/blog"\} to allowFrom of \/blog\/data\/db\.$/);
  t.regex(await warningsOf({ dependencies: ["/shop/db"] }), /^\/blog\/web depends on \/shop\/db,/);
  const secrets = { password: "key", accessKeyId: "key", secretAccessKey: "key" };
  await call("PUT /mesarch/v1/secrets/key", "value", "admin");
  const durability = { backup: { repository: "s3:http://s3.store.services.mesarch:9000/all", secrets } };
  const container = { volumes: [{ containerPath: "data", mode: "RW", persistent: { size: 10 } }] };
  t.regex(await warningsOf({ durability, container }), /the backup of \/blog\/web goes to \/store\/s3,/);
});

test("a task that cannot join all groups of its project is told which it lacks", async (t) => {
  const call = await startShop(t);
  const access = () => call(`POST ${NETWORK_ACCESS_PATH}`, { group: "/shop" }, "admin");
  t.is((await access()).groupsWarning, undefined);
  await call(APPLY, contained("/shop/hub", { networkGroups: Array.from({ length: 14 }, (_, i) => `net${i}`) }), "admin");
  t.regex((await access()).groupsWarning, /cannot reach shop_front$/);
});
