import test, { type ExecutionContext } from "ava";
import type { Resolution } from "../../../../../src/frameworks/services/features/images/tag-resolver.ts";
import type { TagRequest } from "../../../../../src/frameworks/services/machine/views/image-requests.ts";
import { Offer } from "../../../../../src/wire/gen/mesos/v1/mesos.ts";
import { translate } from "../../../../cli/compose/project.ts";
import { idle, startApi } from "../../api/in-process.ts";

const [ONE, TWO] = ["1", "2"].map((digit) => `sha256:${digit.repeat(64)}`) as [string, string];
const APPLY = "PUT /mesarch/v1/services?resolveImages=true&force=true";
const web = (docker: object = {}, id = "/web"): object => idle(id, { container: { docker: { image: "web", ...docker } } });

async function setUp(t: ExecutionContext) {
  const api = await startApi(t);
  const registry = { answer: { digest: ONE } as Resolution, requests: [] as TagRequest[] };
  Object.assign(api.context, { tags: { resolve: async (request: TagRequest) => (registry.requests.push(request), registry.answer) } });
  const digest = (): string | undefined => api.queries.definition("/web")?.app.imageDigest;
  return { ...api, registry, digest };
}

test("apply resolves each tag once, and keeps the image only on request, also while the registry is down", async (t) => {
  const { call, succeed, registry, digest } = await setUp(t);
  await succeed(APPLY, [web(), web({}, "/worker"), web({ image: `web@${TWO}` }, "/fixed"), web({ image: "file:/web.tar" }, "/file")]);
  t.is(registry.requests.length, 1);
  registry.answer = { digest: TWO };
  t.like(await succeed(`${APPLY}&keepImage=/web`, web()), { changes: [{ action: "none" }] });
  const changes = [{ action: "restart", differences: [{ field: "imageDigest", from: ONE, to: TWO }] }];
  t.like(await succeed(`${APPLY}&dryRun=true`, web()), { changes });
  registry.answer = { error: "it is down", isUnreachable: true };
  const message = "/web would keep the image sha256:111111111111, because web cannot be resolved: it is down";
  for (const route of [APPLY, `${APPLY}&dryRun=true`]) t.like(await call(route, { ...web(), mem: 64 }), { code: "conflict", message });
  t.like(await succeed(`${APPLY}&keepImage=*`, web()), { changes: [{ action: "none" }] });
  t.like(await succeed(APPLY, web({}, "/new")), {
    unresolved: ["/new"],
    warnings: ["/new runs the image that its first task finds, because web cannot be resolved: it is down"],
  });
  t.is(digest(), ONE);
});

test("a restart with forcePullImage gets the current image, or keeps its own if the registry is down", async (t) => {
  const { succeed, registry, digest } = await setUp(t);
  await succeed(APPLY, web({ forcePullImage: true }));
  for (const answer of [{ digest: TWO }, { error: "it is down", isUnreachable: true }]) {
    registry.answer = answer;
    await succeed("POST /mesarch/v1/restart/web?force=true");
    t.is(digest(), TWO);
  }
});

test("a round trip through Marathon's API changes nothing, and another image loses the digest", async (t) => {
  const { succeed, queries, digest } = await setUp(t);
  await succeed(APPLY, web({ forcePullImage: true }));
  const { app } = await succeed("GET /v2/apps/web");
  t.false("imageDigest" in app);
  await succeed("PUT /v2/apps/web?force=true", app);
  t.deepEqual([queries.versions("/web").length, digest()], [1, ONE]);
  await succeed("PUT /v2/apps/web?force=true", { container: { docker: { image: "web:2" } } });
  t.is(digest(), undefined);
});

test("the owner's credentials are used, and no agent is asked for a caller who may not make the change", async (t) => {
  const { call, succeed, context, registry } = await setUp(t);
  await context.services.putSecret("ann", "login", Buffer.from("{}"));
  const container = { type: "MESOS", docker: { image: "web", pullConfig: { secret: "login" } } };
  const app = idle("/web", { container, secrets: { login: { source: "login" } } });
  await succeed(APPLY, app, "ann");
  await succeed(APPLY, app, "admin");
  t.like(await call(APPLY, app, "bob"), { code: "refused" });
  t.deepEqual(
    registry.requests.map(({ credentials }) => credentials),
    ["{}", "{}"],
  );
});

test("agents that do not meet a service's constraints are asked only if no agent does", async (t) => {
  const { succeed, context, registry } = await setUp(t);
  const agents = ["edge", "core1", "core2"].map((id) => ({ id, address: `${id}:5051`, offer: Offer.fromPartial({ hostname: id }) }));
  Object.assign(context, { cluster: { read: async () => ({ agents }), rolesWithQuota: async () => [] } });
  for (const hosts of ["core.*", "absent"]) await succeed(`${APPLY}&dryRun=true`, { ...web(), constraints: [["hostname", "LIKE", hosts]] });
  t.deepEqual(
    registry.requests.map((request) => request.agents),
    [
      ["core1:5051", "core2:5051"],
      ["edge:5051", "core1:5051", "core2:5051"],
    ],
  );
});

test("only an explicit pull_policy keeps the image of a Compose service", (t) => {
  const { keptImages, group } = translate(`
services:
  a: { image: a }
  b: { image: b, pull_policy: if_not_present }
  c: { image: c, pull_policy: always }`);
  t.deepEqual(keptImages, [`${group.id}/b`]);
});
