import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { summaryOf, tableToServe } from "../../../src/frameworks/routing/kept-routes.ts";
import { loadTable, saveTable } from "../../../src/ingress/stored-table.ts";

const backend = (id: string, port: number = 31_000) => ({ id, address: "10.0.0.1", port });
const CERTIFICATE = { chain: "chain", key: "key" };

function service(owner: string | undefined, path: string, backends: object[], tls: boolean = false) {
  return { owner, pools: [{ name: "default", httpRoutes: [{ host: "shop.example", path, tls }], tcpPorts: [], backends }] };
}

function received(lineage: string, parts: object = {}) {
  const kinds = ["services", "certificates", "challenges", "survivors", "acceptedLineages"];
  return { lineage, ...Object.fromEntries(kinds.map((kind) => [kind, new Map(Object.entries(parts[kind] ?? {}))])) };
}

const serve = (...tables) => tables.reduce(tableToServe, undefined);
const backendIds = (table) => table.services.get("/web").pools[0].backends.map(({ id }) => id);
const before = (owner: string | undefined) =>
  received("first", { services: { "/web": service(owner, "/", [backend("a")], true) }, certificates: { "shop.example": CERTIFICATE } });

test("an empty table replaces the last one only within the same lineage", (t) => {
  t.is(serve(before("alice"), received("first")).services.size, 0);
  const table = serve(before("alice"), received("second"), received("third"), received("third"));
  t.deepEqual(table.services, before("alice").services);
  t.like(table.certificates.get("shop.example"), CERTIFICATE);
  t.deepEqual(summaryOf(table.kept), { routes: 1, certificates: 1, examples: ["shop.example"] });
});

test("the acceptance of an earlier restore does not apply to the next one", (t) => {
  t.is(serve(before("alice"), received("second", { acceptedLineages: { first: true } })).services.size, 1);
  const accepted = serve(before("alice"), received("second"), received("second", { acceptedLineages: { second: true } }));
  t.deepEqual([accepted.services.size, accepted.certificates.size], [0, 0]);
});

test("a host that another owner claims loses its kept routes and its certificate for good", (t) => {
  const claimed = received("second", { services: { "/api": service("bob", "/api", []) } });
  t.deepEqual(serve(before("alice"), claimed).services, claimed.services);
  const table = serve(before("alice"), claimed, received("second"));
  t.deepEqual([table.services.size, table.certificates.size], [0, 0]);
});

test("a host keeps HTTPS on all of its routes until the framework has a certificate for it", (t) => {
  const services = { "/api": service("alice", "/api", []) };
  const table = serve(before("alice"), received("second", { services }));
  t.deepEqual(
    [...table.services.values()].map(({ pools }) => pools[0].httpRoutes[0].tls),
    [true, true],
  );
  const certificates = { "shop.example": { chain: "new", key: "new" } };
  t.is(tableToServe(table, received("second", { services, certificates })).certificates.get("shop.example").chain, "new");
});

test("a backend that has ended does not return when the next term knows no survivors", (t) => {
  t.deepEqual(backendIds(serve(before("alice"), received("second", { survivors: { "/web": ["a"] } }))), ["a"]);
  t.deepEqual(backendIds(serve(before("alice"), received("second", { survivors: { "/web": [] } }), received("second"))), []);
});

test("a survivor that the framework cannot list serves again when the listed backends have ended", (t) => {
  const table = (lineage: string, ids: string[], survivors: string[], more: object = {}) => {
    const { owner, pools } = service(
      "alice",
      "/",
      ids.map((id) => backend(id)),
    );
    return received(lineage, { services: { "/web": { owner, pools: [{ ...pools[0], ...more }] } }, survivors: { "/web": survivors } });
  };
  const first = table("first", ["a", "b"], []);
  const partial = serve(first, table("second", ["a"], ["a", "b"]));
  t.deepEqual([backendIds(partial), summaryOf(partial.kept)], [["a"], undefined]);
  t.deepEqual(backendIds(tableToServe(partial, table("second", [], ["b"]))), ["b"]);
  t.deepEqual(backendIds(tableToServe(partial, table("second", [], []))), []);
  t.is(tableToServe(partial, table("second", ["a", "b"], ["a", "b"])).kept, undefined);
  t.deepEqual(backendIds(serve(first, table("second", ["a"], ["a", "b"], { isPrimary: true }), table("second", [], ["b"]))), []);
});

test("only the framework that launched the kept backends decides whether they have ended", (t) => {
  const first = { ...before("alice"), frameworkId: "one" };
  t.deepEqual(backendIds(serve(first, { ...received("second"), frameworkId: "one" })), []);
  const other = { ...received("second", { survivors: { "/api": [] } }), frameworkId: "two" };
  t.deepEqual(backendIds(serve(first, other, other)), ["a"]);
});

test("from a saved table without owners, kept backends stay until their address is reused, and join no other route", (t) => {
  t.deepEqual(backendIds(serve(before(undefined), received("second"))), ["a"]);
  const other = { pools: [{ name: "default", httpRoutes: [], tcpPorts: [5432], backends: [backend("b")] }] };
  t.deepEqual(backendIds(serve(before(undefined), received("second", { services: { "/db": other } }))), []);
  t.deepEqual(backendIds(serve(before(undefined), received("second", { services: { "/web": service(undefined, "/", []) } }))), []);
});

test("an ingress that restarts before or after the restore decides in the same way", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-kept-"));
  t.teardown(() => rm(directory, { recursive: true }));
  const tables = [before("alice"), received("second", { survivors: { "/web": [] } }), received("second")].map((each) => ({
    ...each,
    frameworkId: "one",
  }));
  let table;
  for (const each of tables) {
    await saveTable(directory, tableToServe(table, each));
    table = await loadTable(directory);
  }
  t.deepEqual(table, serve(...tables));
});

test("a route stays protected if the restored store has it from before its protection", async (t) => {
  const allow = ["10.0.0.0/8"];
  const web = (lineage: string, isProtected: boolean) => {
    const httpRoutes = [{ host: "shop.example", path: "/", tls: false, ...(isProtected && { allow }) }];
    const pool = { name: "default", httpRoutes, tcpPorts: [7000], backends: [backend("a")], ...(isProtected && { allowByPort: { 7000: allow } }) };
    return received(lineage, { services: { "/web": { owner: "alice", pools: [pool] } } });
  };
  const table = serve(web("first", true), web("second", false), web("second", false));
  t.deepEqual(table.services, web("first", true).services);
  t.is(summaryOf(table.kept)!.routes, 2);
  t.is(tableToServe(table, web("second", true)).kept, undefined);
  const directory = await mkdtemp(join(tmpdir(), "mesarch-table-"));
  t.teardown(() => rm(directory, { recursive: true }));
  await saveTable(directory, table);
  t.deepEqual((await loadTable(directory))!.services, table.services);
});
