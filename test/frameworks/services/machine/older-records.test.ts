/** Records in the form that releases up to 0.9.0 wrote, and the part of today's form that release 0.9.0 depends on. */
import test from "ava";
import { fromWire } from "../../../../src/frameworks/routing/wire-form.ts";
import { SimulatedCluster } from "../driver.ts";
import { TableReader } from "../features/routes/table-reader.ts";

const host = "shop.example";
const allow = ["10.0.0.0/8"];
const port = "needs a newer release";

function storedVersion(cluster: SimulatedCluster) {
  const [key, value] = [...cluster.store].find(([each]) => each.startsWith("version/"))!;
  return { key, record: JSON.parse(Buffer.from(value).toString()) };
}

/** Deploys `fields`, replaces the record of that version, and lets another instance load it. */
function reloaded(fields: object, rewrite: (record) => object): SimulatedCluster {
  const cluster = new SimulatedCluster();
  cluster.apply(fields);
  cluster.run(4_000);
  const { key, record } = storedVersion(cluster);
  cluster.store.set(key, Buffer.from(JSON.stringify(rewrite(record))));
  cluster.takeOver();
  cluster.run(1_000);
  return cluster;
}

const withRoute = (wrap) => (record) => ({ ...record, app: { ...record.app, routes: record.app.routes.map(wrap) } });
const routesIn = (cluster: SimulatedCluster) => new TableReader(cluster).read().services["/web"].pools.flatMap(({ httpRoutes }) => httpRoutes);

test("a protected route that is stored inside a placeholder is served with its protection", (t) => {
  const cluster = reloaded(
    { routes: [{ host, allow }] },
    withRoute((original) => ({ host, port, original })),
  );
  t.like(routesIn(cluster), [{ host, allow }]);
});

test("a route with TLS passthrough is found inside one placeholder or two", (t) => {
  const once = (passthrough) => ({ host, port, allow: [], passthrough });
  for (const wrap of [once, (route) => ({ host, port, original: once(route) })]) {
    const cluster = reloaded({ routes: [{ host, tls: "passthrough" }] }, withRoute(wrap));
    t.like(routesIn(cluster), [{ host, passthrough: "tls", allow: undefined }]);
  }
});

test("a version loses its dependency on its own service, and gets the digest that is stored beside it", (t) => {
  const imageDigest = `sha256:${"1".repeat(64)}`;
  const cluster = reloaded({}, (record) => ({ ...record, imageDigest, app: { ...record.app, dependencies: ["/web"] } }));
  const [{ app }] = cluster.command(({ services }) => [...services.get("/web").versions.values()]);
  t.deepEqual([app.dependencies, app.imageDigest], [[], imageDigest]);
});

test("only a route that rewrites responses is wrapped, with the mark that release 0.9.0 looks for", (t) => {
  const cluster = new SimulatedCluster();
  const [rewriting, unchanged] = [
    { host, path: "/a", stripPrefix: true },
    { host, path: "/b", stripPrefix: true, rewriteResponses: false },
  ];
  cluster.apply({ routes: [rewriting, unchanged] });
  t.like(storedVersion(cluster).record.app.routes, [{ original: rewriting, rewritesResponses: true }, unchanged]);
});

test("the routes of an extra pool in an older table return to their backends", (t) => {
  const [open, limited, tunnel] = [
    { host, path: "/docs", tls: false },
    { host, path: "/", tls: false, allow },
    { host: "tls.example", path: "/", tls: false, passthrough: "tls" },
  ];
  const pool = { name: "0", httpRoutes: [open], tcpPorts: [], backends: [{ id: "a" }] };
  const closed = { name: "0.closed", partOf: "0", httpRoutes: [limited, { allow: [], original: tunnel }], tcpPorts: [7000], backends: [] };
  t.deepEqual(fromWire({ owner: "", pools: [pool, closed] }).pools, [{ ...pool, httpRoutes: [open, limited, tunnel], tcpPorts: [7000] }]);
});
