/** How the command line tells a framework that lacks a feature from a request that is wrong. */
import test from "ava";
import { explainMissing, explainWarnings, lacksFeature, requireFields } from "../../src/cli/framework-features.ts";
import { submit } from "../../src/cli/services/run.ts";
import { dispatch, json } from "../../src/frameworks/common/routes.ts";
import { CAPABILITIES } from "../../src/frameworks/services/api/capabilities.ts";
import { ApiClient, MesarchError, serveApi } from "../../src/sdk/index.ts";
import { userOf } from "../frameworks/services/api/in-process.ts";

const fail = (code, message: string) => () => {
  throw new MesarchError(code, message);
};
const noService = fail("not_found", "there is no service /web");

/** The endpoints of each release that matter here. */
const ROUTES_0_2 = { "PUT /refuse": (_context, { body }) => fail("invalid", String(body))(), "GET /ok": () => json({}) };
const ROUTES_0_3 = { ...ROUTES_0_2, "GET /mesarch/v1/health": () => json({}), "GET /mesarch/v1/events/*": noService };
const ROUTES_0_4 = { ...ROUTES_0_3, "POST /mesarch/v1/network-access": () => json({}), "GET /mesarch/v1/usage/*": noService };

async function serve(t, routes, features?: readonly string[], active?: string) {
  const paths: string[] = [];
  const server = await serveApi({
    ...{ ip: "127.0.0.1", port: 0, users: { authenticate: async () => userOf("") }, forwardTo: () => active },
    features,
    handle: (request) => {
      paths.push(request.path);
      return dispatch(routes, undefined, request);
    },
  });
  t.teardown(() => server[Symbol.asyncDispose]());
  const operator = { findFramework: async () => ({ url: server.url, principal: "" }) };
  const api = new ApiClient({ name: "services", operator, timeoutMs: 60_000 });
  return {
    api,
    operator,
    paths,
    url: server.url,
    read: (feature) => api.call({ path: `/mesarch/v1/${feature}/web` }).catch(explainMissing(api, feature)),
    refuse: (message: string, definitions: string = "") =>
      api.call({ method: "PUT", path: "/refuse", body: message }).catch((error) => requireFields(api, error, definitions)),
    explain: async (warnings: string[], isCompose: boolean) => explainWarnings(api, await api.call({ path: "/ok" }), warnings, isCompose),
  };
}

test("a missing endpoint is told from a missing service in each release that lists no features", async (t) => {
  const [second, third, fourth] = [await serve(t, ROUTES_0_2), await serve(t, ROUTES_0_3), await serve(t, ROUTES_0_4)];
  await t.throwsAsync(second.read("events"), { code: "not_found", message: /earlier release, which keeps no events/ });
  await t.throwsAsync(third.read("events"), { message: "there is no service /web" });
  await t.throwsAsync(third.read("usage"), { code: "not_found", message: /earlier release, which records no usage/ });
  await t.throwsAsync(third.read("backups"), { code: "refused", message: /earlier release, which has no backups/ });
  await t.throwsAsync(fourth.read("usage"), { message: "there is no service /web" });
});

test("a framework's list decides without a further request, whatever its error says", async (t) => {
  const { read, paths } = await serve(t, { "GET /mesarch/v1/usage/*": noService }, ["events", "usage-history"]);
  await t.throwsAsync(read("events"), { message: /^there is no endpoint/ });
  await t.throwsAsync(read("usage"), { message: /earlier release/ });
  t.deepEqual(paths, ["/mesarch/v1/events/web", "/mesarch/v1/usage/web"]);
});

test("a standby of another release shows the features of the active instance", async (t) => {
  const [old, current] = [await serve(t, ROUTES_0_3), await serve(t, { "GET /mesarch/v1/usage/*": noService }, CAPABILITIES)];
  await t.throwsAsync((await serve(t, {}, CAPABILITIES, old.url)).read("usage"), { message: /earlier release/ });
  await t.throwsAsync((await serve(t, {}, undefined, current.url)).read("usage"), { message: "there is no service /web" });
});

test("a framework that refuses the probe, or does not answer it, is not called old", async (t) => {
  for (const code of ["refused", "unavailable"]) t.false(await lacksFeature({ call: async () => fail(code, "no")() }, "usage", {}));
});

const unknown = (field: string) => `routes[0].${field}: is not a field of a route`;

test("a field of a route that the framework is too old for asks for an upgrade, and a misspelled one does not", async (t) => {
  const { refuse, explain } = await serve(t, ROUTES_0_3);
  await t.throwsAsync(refuse(unknown("allow")), { code: "refused", message: /earlier release.* cannot have allow/ });
  await t.notThrowsAsync(refuse(unknown("alow")));
  const warnings = [`${unknown("sticky")}, so none of this service's routes is published. Use host, path.`, unknown("stiky")];
  const explained = await explain(warnings, false);
  t.regex([...explained.values()].join("\n"), /^[^\n]*Upgrade all hosts.*sticky.* is published$/);
  t.deepEqual([...explained.keys()], [warnings[0]]);
});

test("an earlier framework's warnings about the generated network groups become one", async (t) => {
  const { explain } = await serve(t, ROUTES_0_3);
  const warnings = ["apps[0].networkGroups: is unknown and has no effect", "apps[2].outbound: is unknown and has no effect"];
  const explained = await explain(warnings, true);
  t.deepEqual([explained.size, new Set(explained.values()).size], [2, 1]);
  t.is((await explain(warnings, false)).size, 0);
});

test("release 0.4.0 lacks the features of later releases, which needs no further request", async (t) => {
  const { refuse, explain, paths } = await serve(t, ROUTES_0_4);
  await t.throwsAsync(refuse(unknown("httpPort")), { message: /earlier release.* cannot have tls: passthrough/ });
  const ignored = ["dockerNames", "raiseOpenFileLimit"].map((field) => `apps[0].${field}: is unknown and has no effect`);
  t.regex([...(await explain(ignored, true)).values()].join(), /names cross networks.*only 1,024 files/);
  t.deepEqual(paths, ["/refuse", "/ok"]);
});

test("the errors and warnings of a framework that has the field stay as they are", async (t) => {
  for (const { refuse, explain } of [await serve(t, ROUTES_0_4), await serve(t, ROUTES_0_2, CAPABILITIES)]) {
    await t.notThrowsAsync(refuse("routes[0].allow: must be a list", '{"sharedPath": "data"}'));
    t.is((await explain(["apps[0].autoscale: has no effect on a step", "routes[0].sticky: has no effect"], true)).size, 0);
  }
});

test("service run warns if the framework ignores its request for the service's volumes", async (t) => {
  const notesOf = async (features, volumes, wantsVolumes = true) => {
    const routes = {
      "POST /mesarch/v1/run/*": () => json({ taskId: "task" }, 201),
      "GET /mesarch/v1/services/*": () => json({ app: { id: "/db", container: { volumes } } }),
    };
    const notes = [];
    const { operator } = await serve(t, routes, features);
    const client = { operator, config: { timeout: 60_000 }, io: { env: {} }, note: (line) => notes.push(line) };
    t.is(await submit(client, "db", new URLSearchParams({ volumes: String(wantsVolumes) }), { cmd: "true" }), "task");
    return notes.join();
  };
  const data = [{ containerPath: "data", persistent: { size: 1 } }];
  t.regex(await notesOf(["openFiles"], data), /^warning: .*earlier release.*does not get the volumes of db/);
  t.deepEqual([await notesOf(["openFiles"], []), await notesOf(["openFiles"], data, false), await notesOf(CAPABILITIES, data)], ["", "", ""]);
});
