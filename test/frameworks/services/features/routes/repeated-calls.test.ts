/** The refusal of routes whose requests an old HAProxy lets arrive twice. */
import test from "ava";
import { rollback, scale } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { SimulatedCluster } from "../../driver.ts";
import { TableReader } from "./table-reader.ts";

const ROUTES = [
  { host: "grpc.example", protocol: "grpc" },
  { host: "h2.example", path: "/api", protocol: "h2c" },
  { host: "search.example", protocol: "grpc", allowDuplicateWrites: true },
  { host: "www.example" },
];

function withIngresses(...versions) {
  const cluster = new SimulatedCluster(1);
  for (const [at, haproxyVersion] of versions.entries()) new TableReader(cluster).report({ id: `i${at}`, host: `h${at}`, haproxyVersion });
  return cluster;
}

test("a new route that stays on HTTP/2 is refused while an ingress has an old HAProxy", (t) => {
  const cluster = withIngresses("3.0", "2.6");
  for (const options of [{ dryRun: true }, {}]) {
    const error = t.throws(() => cluster.apply({ routes: ROUTES }, options), { code: "invalid" });
    t.regex(error.message, /^\/web: a gRPC call to grpc.example can arrive twice .* the ingress on h1 has HAProxy 2.6$/);
    t.regex(error.remedy, /HAProxy 3.0 or newer.*allowDuplicateWrites/);
  }
  t.throws(() => cluster.apply({ routes: ROUTES.slice(1) }), { message: /an HTTP\/2 request to h2.example\/api/ });
  t.deepEqual(cluster.apply({ routes: ROUTES.slice(2) }).warnings, []);
  for (const route of [
    { host: "search.example", protocol: "grpc" },
    { host: "www.example", protocol: "grpc" },
  ]) {
    t.throws(() => cluster.apply({ routes: [route] }, { force: true }), { message: /can arrive twice/ });
  }
});

test("a published route can still be applied, scaled and rolled back to", (t) => {
  const cluster = withIngresses("3.0");
  const { version } = cluster.apply({ routes: ROUTES });
  new TableReader(cluster).report({ id: "old", host: "old", haproxyVersion: "2.6" });
  t.like(cluster.apply({ routes: ROUTES, cmd: "next" }, { force: true }).warnings, { length: 2 });
  t.deepEqual(cluster.command((state) => scale(state, "/web", 2, { force: true })).warnings, []);
  cluster.apply({ routes: ROUTES.slice(2) }, { force: true });
  cluster.command((state) => rollback(state, "/web", version, { force: true }));
  t.is(cluster.service().routes.length, ROUTES.length);
});

test("such a route is accepted if no ingress reports an old HAProxy", (t) => {
  t.deepEqual(withIngresses("3.0", "3.10", undefined).apply({ routes: ROUTES }).warnings, []);
});

test("after a takeover, such a route is refused until the ingresses have reconnected", (t) => {
  const cluster = withIngresses("3.0");
  cluster.apply({ routes: ROUTES.slice(2) });
  cluster.run(1_000);
  cluster.takeOver();
  t.throws(() => cluster.apply({ routes: ROUTES }, { force: true }), { code: "conflict", message: /has not reconnected/ });
  new TableReader(cluster).report({ id: "i0", host: "h0", haproxyVersion: "3.0" });
  t.deepEqual(cluster.apply({ routes: ROUTES }, { force: true }).warnings, []);
});
