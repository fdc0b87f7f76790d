/** The warning about requests that an old HAProxy lets arrive twice. */
import test from "ava";
import { scale } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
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

test("apply names each route that stays on HTTP/2, the ingress with an old HAProxy, and the version that helps", (t) => {
  const cluster = withIngresses("3.0", "2.6");
  const cause =
    "can arrive twice if its instance drops the connection, because the ingress on h1 has HAProxy 2.6. HAProxy 3.0 or newer prevents that";
  const expected = [`/web: a gRPC call to grpc.example ${cause}`, `/web: an HTTP/2 request to h2.example/api ${cause}`];
  for (const options of [{ dryRun: true }, {}, {}]) t.deepEqual(cluster.apply({ routes: ROUTES }, options).warnings, expected);
  t.deepEqual(cluster.command((state) => scale(state, "/web", 2, { force: true })).warnings, []);
});

test("apply does not warn if no ingress reports an old HAProxy", (t) => {
  t.deepEqual(withIngresses("3.0", "3.10", undefined).apply({ routes: ROUTES }).warnings, []);
});
