import test from "ava";
import * as fc from "fast-check";
import { commandsBetween } from "../../src/ingress/haproxy/commands.ts";
import { newLayout, planFor } from "../../src/ingress/plan.ts";
import { allowValue } from "../../src/ingress/route-maps.ts";
import { runs } from "../support/property-runs.ts";

const ROUTES = ["a.test", "*.test", "*"].flatMap((host) => ["/", "/admin"].map((path) => ({ host, path, tls: false })));
const choices = fc.array(fc.record({ kind: fc.constantFrom("none", "open", "protected"), id: fc.constantFrom("old", "new") }), {
  minLength: ROUTES.length,
  maxLength: ROUTES.length,
});

function tableOf(chosen) {
  const routesOf = (id: string) =>
    ROUTES.flatMap((route, index) => {
      if (chosen[index].kind === "none" || chosen[index].id !== id) return [];
      return [chosen[index].kind === "open" ? route : { ...route, allow: ["10.0.0.1"] }];
    });
  const services = new Map(["old", "new"].map((id) => [id, { pools: [{ name: "default", httpRoutes: routesOf(id), tcpPorts: [], backends: [] }] }]));
  return { services, certificates: new Map(), challenges: new Map() };
}

/** The backend that a request for a.test/admin reaches without passing a protection. */
function openBackend({ hosts, routes }): string | undefined {
  const site = ["a.test", "*.test", "*"].find((host) => hosts.has(host));
  const value = routes.get(`${site}/admin/`) ?? routes.get(`${site}/`) ?? "";
  return value.includes(allowValue(["10.0.0.1"])) ? undefined : /slot-\d+/.exec(value)?.[0];
}

test("a request for a protected route reaches no new backend unchecked, at any moment of a change", async (t) => {
  const property = fc.property(choices, choices, (first, second) => {
    const before = planFor(tableOf(first), newLayout(tableOf(first), new Set(), []));
    const after = planFor(tableOf(second), before);
    const maps = { hosts: new Map(before.maps.hosts), routes: new Map(before.maps.routes) };
    const allowed = [undefined, openBackend(before.maps), openBackend(after.maps)];
    fc.pre(allowed[1] === undefined || allowed[2] === undefined);
    for (const { line } of commandsBetween(before, after, new Set())) {
      const [, verb, map, key, value] = /^(\w+) map \S+\/(\w+)\.map (\S+) ?(.*)/.exec(line) ?? [];
      if (verb === "del") maps[map]?.delete(key);
      else maps[map]?.set(key, value);
      if (!allowed.includes(openBackend(maps))) throw new Error(`open after ${line}`);
    }
  });
  await t.notThrowsAsync(fc.assert(property, runs(2_000)));
});
