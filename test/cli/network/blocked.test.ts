import test from "ava";
import { blockedPaths } from "../../../src/cli/network/blocked.ts";
import { parseRange } from "../../../src/core/model/network/cluster-network.ts";

const range = parseRange("10.208.0.0/12");
const service = (id: string, owner: string, more = {}, view = {}) => ({
  id,
  owner: { principal: owner },
  app: { id, env: {}, dependencies: [], networks: [{ mode: "container", name: "cluster" }], ...more },
  ...view,
});
const to = (address: string, port = 5432) => ({ direction: "out", protocol: "tcp", address, port });
const from = (address: string, port = 5432) => ({ ...to(address, port), direction: "in" });
/** A task that 0.3.0 has started does not have the groups of its definition. */
const task = (taskId: string, address: string | undefined, connections = [], { framework = "services", owner = "ann", group = "/old" } = {}) => ({
  taskId,
  framework,
  policy: { identity: { owner, groups: [group] }, peers: [] },
  address,
  connections,
});
const find = (workloads) => blockedPaths({ range, services: [], jobs: [], hosts: [], ...workloads });
const lines = (workloads) => find(workloads).map(({ client, server, reasons }) => `${client} > ${server}: ${reasons.join()}`);

test("a connection is listed once, whichever end has it, until the suggested entry permits it", (t) => {
  const hosts = [
    [task("shop_db.1", "10.208.1.2", [from("10.208.2.2"), from("10.208.2.3"), from("10.208.2.4", 9187), from("10.208.2.0")])],
    [task("shop_web.1", "10.208.2.2"), task("blog_web.1", "10.208.2.3", [to("10.208.1.2")]), task("stats_.run-1", "10.208.2.4")],
  ];
  const others = [service("/shop/web", "ann"), service("/blog/web", "ann"), service("/stats", "bob")];
  const found = find({ hosts, services: [service("/shop/db", "ann"), ...others] });
  t.deepEqual(found, [
    { client: "/blog/web", server: "/shop/db", ports: ["5432/tcp"], reasons: ["connected"], allowFrom: { group: "/blog" } },
    { client: "/stats", server: "/shop/db", ports: ["9187/tcp"], reasons: ["connected"], allowFrom: { owner: "bob", group: "/" } },
  ]);
  t.deepEqual(find({ hosts, services: [service("/shop/db", "ann", { allowFrom: found.map(({ allowFrom }) => allowFrom) }), ...others] }), []);
});

test("a stable address means a service of the client's own project", (t) => {
  const stable = { stableAddress: "198.18.0.9" };
  const services = [
    service("/shop/proxy", "ann", { networkGroups: ["front"] }),
    service("/shop/db", "ann", { networkGroups: ["back"] }, stable),
    service("/blog/db", "bob", {}, stable),
  ];
  t.deepEqual(lines({ services, hosts: [[task("shop_proxy.1", "10.208.1.2", [to("198.18.0.9")])]] }), [
    "/shop/proxy > /shop/db: connected,separated",
    "/shop/db > /shop/proxy: separated",
  ]);
});

test("a task on the host's network reaches only its owner's containers", (t) => {
  const onHost = (owner: string) => task(`of-${owner}`, undefined, [to("10.208.1.2")], { framework: "run", owner });
  const found = find({ services: [service("/shop/db", "ann")], hosts: [[task("shop_db.1", "10.208.1.2"), onHost("ann"), onHost("bob")]] });
  t.like(found, [{ client: "task of-bob", allowFrom: { owner: "bob" } }]);
  t.is(found.length, 1);
});

test("an address on a bridge means a task of the same host, which need not be a service", (t) => {
  const plain = (id: string, address: string, group: string, connections = []) => task(id, address, connections, { framework: "run", group });
  const first = [plain("a", "172.31.0.2", "/a"), plain("b", "172.31.0.3", "/b", [to("172.31.0.2")])];
  const found = find({ hosts: [first, [plain("c", "172.31.0.2", "/b")]] });
  t.deepEqual(found, [{ client: "task b", server: "task a", ports: ["5432/tcp"], reasons: ["connected"], allowFrom: undefined }]);
});

test("an internal service's connections to the outside are listed", (t) => {
  const hosts = [[task("shop_db.1", "10.208.1.2", [to("203.0.113.5", 443), to("10.208.1.1", 53), from("192.168.0.1")])]];
  t.deepEqual(lines({ hosts, services: [service("/shop/db", "ann", { outbound: false })] }), ["/shop/db > 203.0.113.5: outbound"]);
  t.deepEqual(lines({ hosts, services: [service("/shop/db", "ann")] }), []);
});

test("definitions and jobs that name a service which does not admit them are listed", (t) => {
  const services = [
    service("/shop/db", "ann", { aliases: ["postgres"] }),
    service("/shop/web", "ann", { env: { URL: "postgres://db/shop" } }),
    service("/blog/web", "ann", { env: { URL: "postgres://me@0.DB.shop.services.mesarch:5432/", KEY: { secret: "key" } } }),
    service("/wiki/web", "ann", { cmd: "connect db mydb.shop.services.mesarch" }),
    service("/old/web", "bob", { files: [{ text: "host = db-shop.marathon.mesos;" }] }),
  ];
  const job = (name: string, spec: object) => ({ name, owner: { principal: "ann" }, spec: { command: "dump db.shop.services.mesarch", ...spec } });
  const container = { network: "USER", networkInfos: [{ name: "cluster" }] };
  const jobs = [job("on-host", {}), job("inside", { container, serviceGroup: "/shop" }), job("outside", { container })];
  t.deepEqual(lines({ services, jobs }).sort(), ["/blog/web > /shop/db: named", "/old/web > /shop/db: named", "job outside > /shop/db: named"]);
});

test("the networks of a project separate services unless they share one, and an admin's service belongs to its tenant", (t) => {
  const groups = { proxy: ["front"], cache: ["front"], app: ["back", "front"] };
  const services = Object.entries(groups).map(([name, networkGroups]) => service(`/shop/${name}`, "ann", { networkGroups }));
  services.push(service("/shop/db", "admin", { networkGroups: ["back"] }, { tenant: "ann" }));
  t.deepEqual(lines({ services }), [
    "/shop/db > /shop/cache: separated",
    "/shop/proxy, /shop/cache > /shop/db: separated",
    "/shop/db > /shop/proxy: separated",
  ]);
});

test("a job of a project is in the groups of its services, unless it names its own", (t) => {
  const services = [service("/shop/db", "ann", { networkGroups: ["back"] })];
  const spec = { command: "dump db", serviceGroup: "/shop", container: { network: "USER", networkInfos: [{ name: "cluster" }] } };
  const job = (name: string, networkGroups?: string[]) => ({ name, owner: { principal: "ann" }, spec: { ...spec, networkGroups } });
  t.deepEqual(lines({ services, jobs: [job("plain"), job("both", ["back", "front"]), job("front", ["front"])] }), ["job front > /shop/db: named"]);
});

test("templates, nested groups, dependencies, backups and jobs on the bridge are examined", (t) => {
  const services = [
    service("/shop/data/db", "ann", { networkGroups: ["back"] }),
    service("/shop/web", "ann", { env: { DB: "db.data" } }),
    service("/a/web", "ann", { templates: [{ env: "DB", text: "db.data.shop.services.mesarch" }] }),
    service("/b/web", "ann", { dependencies: ["/shop/data/db"] }),
    service("/c/web", "ann", { dependencies: ["/shop/data/db"], templates: [{ env: "DB", text: "{{address /shop/data/db 0}}" }] }),
    service("/d/web", "ann", { durability: { backup: { repository: "s3:http://db.data.shop.services.mesarch/all" } } }),
  ];
  const spec = { command: "dump db", serviceGroup: "/shop/data", container: { network: "BRIDGE", networkInfos: [] } };
  const found = find({ services, jobs: [{ name: "dump", owner: { principal: "ann" }, spec }] });
  t.deepEqual(found.map(({ client }) => client).sort(), ["/a/web", "/b/web", "/shop/web", "backup of /d/web", "job dump"]);
});
