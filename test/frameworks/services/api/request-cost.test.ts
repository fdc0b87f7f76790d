/** Compares the number of services that a request visits in a small cluster and in a larger one. */
import test from "ava";
import { policyFeedOf } from "../../../../src/frameworks/services/features/isolation/policy-feed.ts";
import { systemClock } from "../../../../src/sdk/index.ts";
import { clientOf, idle, startApi } from "./in-process.ts";

const APPLY = "PUT /mesarch/v1/services";
const contained = (id: string, fields: object = {}) => idle(id, { networks: [{ name: "cluster" }], ...fields });

/** Time stands still, so that no periodic work visits the services. Only the short delays that batch work end. */
const clock = {
  now: () => 0,
  wall: () => Date.UTC(2030, 0),
  after: (ms: number, callback: () => void) => (ms <= 100 ? systemClock.after(0, callback) : () => {}),
};

/** Returns how many of the admin's other services have their records read by the request. */
async function visitsOf(t, count: number, route: string, body?: unknown): Promise<number> {
  const { context, succeed } = await startApi(t, { clock });
  const call = clientOf({ ...context, isIsolated: async () => true });
  await succeed(
    APPLY,
    Array.from({ length: count }, (_, n) => contained(`/others/s${n}`)),
  );
  await succeed("PUT /mesarch/v1/secrets/key", "first");
  // In a cluster with containers, agents ask for policies as soon as a term begins.
  await policyFeedOf(context.services.machine).poll({ agentId: "a" }, context.signal);
  const visited = new Set();
  for (const service of context.services.machine.read(({ services }) => services.values())) {
    const { record } = service;
    Object.defineProperty(service, "record", { get: () => (visited.add(service), record) });
  }
  t.is((await call(route, body)).code, undefined);
  return visited.size;
}

for (const [name, route, body] of [
  ["secret list", "GET /mesarch/v1/secrets?details=true"],
  ["secret set", "PUT /mesarch/v1/secrets/key?details=true", "second"],
  ["an apply with networkGroups", APPLY, contained("/shop/web", { networkGroups: ["/others"] })],
  ["an apply with allowFrom", APPLY, contained("/shop/web", { allowFrom: [{ owner: "admin" }] })],
  ["an apply with a role", APPLY, idle("/shop/web", { role: "shop" })],
]) {
  test(`${name} visits no more services in a larger cluster`, async (t) => {
    t.is(await visitsOf(t, 20, route, body), await visitsOf(t, 2, route, body));
  });
}
