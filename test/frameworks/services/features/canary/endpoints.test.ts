/** The permissions to promote a canary, and to change the field with a deploy token. */
import test from "ava";
import { runToEnd } from "../../../../../src/frameworks/common/steps.ts";
import { clientOf, idle, startApi } from "../../api/in-process.ts";
import { CANARY, World } from "./world.ts";

test("a promotion needs the right to change the service, which a deploy token has only in its project", async (t) => {
  const world = new World({ canary: {} });
  const apply = (cmd) => world.apply({ id: "shop", apps: [{ ...world.fields, id: "web", cmd, cpus: 0.1, routes: [] }] });
  for (const cmd of ["old", "good"]) {
    apply(cmd);
    world.pass(10_000);
  }
  world.release("good");
  world.pass(10_000);
  // The simulated masters launch only for the anonymous owner, whereas the token's project belongs to the admin.
  const service = world.command((state) => state.services.get("/shop/web"));
  const setOwner = (principal) => (service.record = { ...service.record, owner: { principal } });
  setOwner("admin");
  world.command((state) => state.groups.set("/shop", { ...state.groups.get("/shop"), owner: service.record.owner }));
  const call = clientOf({
    services: { queries: world.machine.queries, machine: { commandInSteps: async (run) => runToEnd(world.machine.command(world.now, run)) } },
  });
  const promote = (id, principal, query = "") =>
    call(`POST /mesarch/v1/promote${id}?version=${world.service(id).runVersion}${query}`, undefined, principal);

  t.like(await promote("/shop/web", "bob"), { code: "not_found" });
  for (const principal of ["viewer", "operator"]) t.like(await promote("/shop/web", principal), { code: "refused" });
  t.like(await promote("/web", "ci"), { code: "not_found" });
  t.like(await call("POST /mesarch/v1/promote/shop/web"), { code: "invalid" });
  t.like(await promote("/shop/web", "ci", "&dryRun=true"), { changes: [{ action: "update" }] });
  t.like([world.service("/shop/web").canary, world.service().canary], [{ state: "waiting" }, { state: "waiting" }]);

  t.like(await promote("/shop/web", "ci"), { changes: [{ id: "/shop/web", action: "update" }] });
  setOwner("");
  world.pass(15_000);
  t.like(world.service("/shop/web"), { status: "running", counts: { updated: 3 } });
});

test("a deploy token may tighten a canary, but neither weaken nor remove it", async (t) => {
  const { call, succeed } = await startApi(t);
  const apply = (canary) => ["PUT /mesarch/v1/services?force=true", { id: "shop", apps: [idle("web", { canary })] }] as const;
  await succeed(...apply(CANARY));
  for (const canary of [undefined, false, { ...CANARY, instances: 2 }, { ...CANARY, seconds: 1 }, { ...CANARY, maxErrorRate: 1 }]) {
    t.like(await call(...apply(canary), "ci"), { code: "refused", message: "a deploy token may not remove or weaken the canary of /shop/web" });
  }
  await succeed(...apply({ maxErrorRate: 0.01 }), "ci");
});
