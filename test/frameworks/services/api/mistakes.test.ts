/** `apply` refuses unknown fields and invalid values, and Marathon's API only warns about them. */
import test from "ava";
import { idle, send, startApi } from "./in-process.ts";

const APPLY = "PUT /mesarch/v1/services?force=true";
const image = { image: "nginx" };

const MISTAKES: [fields: object, message: RegExp, remedy: RegExp][] = [
  [{ healthcheck: [{ path: "/" }] }, /healthcheck: is unknown/, /Did you mean healthChecks/],
  [{ healthChecks: [{ pth: "/" }] }, /healthChecks\[0\].pth: is unknown/, /Did you mean path/],
  [{ colour: "red" }, /colour: is unknown/, /x-/],
  [{ "x-mesarch": { routes: [] } }, /x-mesarch: is unknown/, /only Compose files/],
  [{ priority: "high" }, /priority: is not a priority/, /critical/],
  [{ volumes: [{ containerPath: "/data" }] }, /volumes: has no effect here/, /Move it to container/],
  [{ container: { docker: { ...image, env: { A: "b" } } } }, /container.docker.env: has no effect here/, /top level/],
  [{ "instances:3": null }, /instances: has no value/, /space after the colon/],
  [{ env: { "PASSWORD:hunter2": null } }, /env.PASSWORD: has no value/, /space after the colon/],
];

for (const [fields, message, remedy] of MISTAKES) {
  test(`apply refuses ${JSON.stringify(fields)}, and Marathon's API accepts it with a warning`, async (t) => {
    const { call, context, queries } = await startApi(t);
    for (const body of [idle("web", fields), { id: "shop", groups: [{ id: "front", apps: [idle("db"), idle("web", fields)] }] }]) {
      const refusal = await call(APPLY, body);
      t.regex(refusal.message, message);
      t.regex(refusal.remedy, remedy);
      t.notRegex(JSON.stringify(refusal), /hunter2/);
    }
    t.deepEqual(queries.serviceIds(), []);
    const response = await send(context, "POST /v2/apps", idle("web", fields));
    t.is(response.status, 201);
    t.regex(response.headers.warning, message);
  });
}

test("apply refuses an unknown field of a group, also with a deploy token", async (t) => {
  const { call, succeed } = await startApi(t);
  await succeed(APPLY, { id: "shop", apps: [idle("web")] });
  t.regex((await call(APPLY, { id: "shop", depends: ["/db"], apps: [idle("web")] }, "ci")).message, /depends: is unknown/);
});

test("harmless warnings do not hide a later mistake", async (t) => {
  const { call } = await startApi(t);
  const apps = Array.from({ length: 60 }, (_, index) => idle(`web-${index}`, { labels: { VIP_0: "a:80" } }));
  t.regex((await call(APPLY, [...apps, idle("last", { colour: "red" })])).message, /\[60\].colour/);
});

test("keys that begin with x- are accepted at any depth, without a warning", async (t) => {
  const { succeed } = await startApi(t);
  const note = { "x-note": { any: "thing" } };
  const fields = { ...note, routes: [{ host: "a.example", ...note }], canary: note, releaseStep: { cmd: "migrate", ...note }, healthChecks: [note] };
  const { warnings } = await succeed(APPLY, { id: "shop", ...note, apps: [idle("web", fields)] });
  t.notRegex(warnings.join(), /x-note/);
});

test("apply accepts every response of Marathon's API, and changes nothing", async (t) => {
  const { succeed } = await startApi(t);
  const container = {
    docker: image,
    portMappings: [{ containerPort: 80, name: "http" }],
    volumes: [{ containerPath: "data", persistent: { size: 8 } }],
  };
  const extended = {
    container,
    durability: { copies: 1 },
    routes: [{ host: "a.example" }],
    readinessChecks: [{ portName: "http" }],
    priority: "batch",
  };
  await succeed(APPLY, { id: "shop", apps: [idle("db", extended), idle("web", { healthChecks: [{}], uris: ["http://a.example/b"] })] });
  const embed = "embed=apps.tasks&embed=apps.readiness&embed=apps.failures";
  for (const path of ["apps", "apps/shop/db", "apps/shop/web", "groups", "groups/shop"]) {
    const { changes } = await succeed(APPLY, await succeed(`GET /v2/${path}?${embed}`));
    t.deepEqual([...new Set(changes.map(({ action }) => action))], ["none"], path);
  }
});
