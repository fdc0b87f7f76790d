/** Routes with TLS passthrough in definitions and in the table. */
import test from "ava";
import { tableToServe } from "../../../../../src/frameworks/routing/kept-routes.ts";
import { lostProtection } from "../../../../../src/frameworks/services/definitions/protections.ts";
import { privilegesOf } from "../../../../../src/frameworks/services/definitions/privileges.ts";
import { readRoutes } from "../../../../../src/frameworks/services/definitions/read-routes.ts";
import { documentOf } from "../../../../../src/frameworks/common/documents/document.ts";
import { Field } from "../../../../../src/frameworks/common/documents/field.ts";
import { idle } from "../../api/in-process.ts";
import { app } from "../../definitions.ts";
import { SimulatedCluster } from "../../driver.ts";
import { TableReader } from "./table-reader.ts";

const host = "blog.example";
const tls = "passthrough";
const allow = ["10.0.0.0/8"];
const portDefinitions = [{ name: "http" }, { name: "https" }];
const ROUTE = { host, tls, port: "https", httpPort: "http" };

function read(routes: object[], ...numbers: number[]) {
  const ports = numbers.map((containerPort) => ({ containerPort, protocol: "tcp", labels: {}, servicePort: 0 }));
  return readRoutes(new Field(documentOf(routes)), { networks: [{ mode: "container" }], ports });
}

test("the ports default to 443 and 80", (t) => {
  t.like(read([{ host, tls, path: "/" }], 80, 443), [{ port: 443, httpPort: 80 }]);
  t.like(read([{ host, tls }], 8443), [{ port: undefined, httpPort: undefined }]);
  t.like(read([{ host, tls }], 80), [{ httpPort: undefined }]);
  t.like(read([{ host, tls, httpPort: false }], 80, 443), [{ port: 443, httpPort: false }]);
});

test("what cannot work on encrypted connections is refused", (t) => {
  const needsRequests = [{ path: "/a" }, { basicAuth: { secret: "a" } }, { redirect: "b.example" }, { sticky: true }, { protocol: "grpc" }];
  for (const fields of needsRequests) t.throws(() => read([{ host, tls, ...fields }], 443), { message: /cannot read the encrypted requests/ });
  t.throws(() => read([{ host, tls, httpPort: 443 }], 443), { message: /also the port for TLS/ });
  t.throws(() => read([{ host, httpPort: 80 }], 443), { message: /needs tls: passthrough/ });
  t.throws(
    () =>
      read(
        [
          { host, path: "/a" },
          { host, tls },
        ],
        443,
      ),
    { message: /cannot share blog.example/ },
  );
  t.throws(() => app({ routes: [{ host, tls }], autoscale: { min: 1, max: 2, requestsPerSecond: 5 } }), { message: /needs an HTTP route/ });
});

test("the route is the only one of its host, which needs a grant like any other", (t) => {
  const cluster = new SimulatedCluster(1);
  const deploy = (id: string, route: object, principal = "", isAdmin = true) =>
    cluster.apply(idle(id, { routes: [route] }), { owner: { principal }, isAdmin, force: true });
  t.throws(() => deploy("blog", { host, tls }, "bob", false), { message: /not granted/ });
  deploy("blog", { host });
  deploy("api", { host, path: "/api" });
  t.throws(() => deploy("blog", { host, tls }), { code: "conflict", message: /also has a route to \/api/ });
  deploy("api", { host: "api.example" });
  deploy("blog", { host, tls });
  t.throws(() => deploy("api", { host, path: "/api" }), { code: "conflict", message: /also has a route to \/blog/ });
  t.throws(() => deploy("other", { host, tls }, "bob"), { message: /belongs to another owner/ });
});

test("one change can replace the other routes of a host with passthrough, and the reverse", (t) => {
  const cluster = new SimulatedCluster(1);
  const deploy = (...routes: object[]) => cluster.apply(idle("blog", { routes }), { force: true });
  deploy({ host }, { host, path: "/api" });
  t.notThrows(() => deploy({ host, tls }));
  t.notThrows(() => deploy({ host, path: "/api" }));
});

test("both ports reach the table, also after a takeover", (t) => {
  const cluster = new SimulatedCluster();
  cluster.apply({ portDefinitions, routes: [{ ...ROUTE, allow }] });
  cluster.run(4_000);
  cluster.takeOver();
  cluster.run(1_000);
  const reader = new TableReader(cluster);
  const { services, certificates } = reader.read();
  const { pools } = services["/web"];
  const [http, https] = cluster.command((state) => [...state.services.get("/web").instances.values()][0].record.launch.hostPorts);
  t.like(pools, [
    { httpRoutes: [{ host, tls: false, passthrough: "tls", allow }], backends: [{ port: https }] },
    { httpRoutes: [{ host, tls: false, passthrough: "http", allow }], backends: [{ port: http }] },
  ]);
  t.deepEqual(certificates, {});
  reader.report();
  t.like(cluster.service().routes, [
    { url: `https://${host}`, features: ["TLS passthrough", "HTTP to port http", "allow 10.0.0.0/8"], problem: undefined },
  ]);
});

test("a deploy token can neither add passthrough or httpPort, nor point an open route at a protected httpPort", (t) => {
  const define = (...routes: object[]) => app({ portDefinitions: [...portDefinitions, { name: "other" }], routes });
  const added = (before: object, after: object) =>
    new Set(privilegesOf(define(after), "/web")).difference(new Set(privilegesOf(define(before), "/web")));
  t.is(added({ host, tls: "auto" }, { host, tls }).size, 1);
  t.deepEqual([...added({ host, tls }, ROUTE)], [`httpPort for ${host}`]);
  const [before, after] = ["other", "http"].map((port) => [define({ ...ROUTE, allow }, { host: "open.example", port, open: true })]);
  t.regex(lostProtection({ before, after, otherRoutes: [], rollbackTargets: [] }), /could also be reached through the route open.example/);
});

test("after a restore, an ingress keeps both ports, and a restored passthrough bypasses no later protection", (t) => {
  const table = (lineage: string, ...routes: object[]) => {
    const pools = routes.map((route, index) => ({
      name: `p${index}`,
      httpRoutes: [{ host, path: "/", tls: false, ...route }],
      tcpPorts: [],
      backends: [],
    }));
    const services = new Map(routes.length === 0 ? [] : [["/web", { owner: "bob", pools }]]);
    return { lineage, services, certificates: new Map(), challenges: new Map(), survivors: new Map(), acceptedLineages: new Set() };
  };
  const served = (before, after) =>
    tableToServe(before, after)
      .services.get("/web")
      .pools.flatMap(({ httpRoutes }) => httpRoutes);
  const parts = [{ passthrough: "tls" }, { passthrough: "http" }];
  t.like(served(table("old", ...parts), table("new")), parts);
  const routes = served(table("old", {}, { path: "/admin", allow }), table("new", ...parts));
  t.deepEqual(
    routes.map(({ path, passthrough }) => passthrough ?? path),
    ["/", "/admin"],
  );
});
