import test from "ava";
import { ServiceReach } from "../../src/ingress/service-reach.ts";

/** The address of each backend is also the result of its probe. */
function tableOf(services, httpRoutes = [{}]) {
  const poolOf = (id, addresses) => ({ httpRoutes, backends: addresses.map((address, index) => ({ id: `${id}-${index}`, address, port: 80 })) });
  return { services: new Map(Object.entries(services).map(([id, addresses]) => [id, { pools: [poolOf(id, addresses)] }])) };
}

test("29.5 a service is reported after three rounds in which no instance answers, until one does", async (t) => {
  const reach = new ServiceReach(async ({ host }) => host);
  for (const expected of [[], [], ["cut-0"]]) {
    await reach.check(tableOf({ cut: ["silent", "blocked"], partly: ["silent", "reached"], crashed: ["refused"], empty: [] }));
    t.deepEqual(reach.unreached, expected);
  }
  await reach.check(tableOf({ cut: ["silent", "reached"] }));
  t.deepEqual(reach.unreached, []);
});

test("29.5 services take turns, and those without HTTP get no connection", async (t) => {
  const probed = [];
  const reach = new ServiceReach(async ({ host }) => (probed.push(host), "reached"));
  await reach.check(tableOf({ database: ["database"] }, []));
  const table = tableOf(Object.fromEntries(Array.from({ length: 24 }, (_, index) => [index, [`host-${index}`]])));
  for (const count of [8, 16, 24]) {
    await reach.check(table);
    t.is(new Set(probed).size, count);
  }
});
