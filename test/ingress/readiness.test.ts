import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { HOST_FILE, HostWatcher } from "../../src/ingress/host-facts.ts";
import { probe } from "../../src/ingress/probe.ts";
import { NOT_READY, Readiness } from "../../src/ingress/readiness.ts";
import { TABLE_FILE } from "../../src/ingress/stored-table.ts";

const RANGE = "10.208.0.0/12";

/** Each service is a list of addresses. `network` has the result for an address, and the others are silent. */
function scenario(services, network = {}, { host, ...more } = {}) {
  const pool = (addresses) => ({ httpRoutes: [{}], backends: addresses.map((address) => ({ id: address, address, port: 80 })) });
  const table = { services: new Map(services.map((addresses, index) => [index, { pools: [pool(addresses)] }])) };
  const probed = [];
  const readiness = new Readiness(async (target) => {
    probed.push(target.host);
    return network[target.host] ?? "silent";
  });
  const input = { table, host: { range: RANGE, ...host }, ownAddresses: [], mastersRespond: true, ...more };
  return { probed, check: () => readiness.check(input) };
}
const check = (...args) => scenario(...args).check();

test("without routes or instances an ingress is ready, unless its host was removed", async (t) => {
  t.is(await check([]), undefined);
  t.is(await check([[], []]), undefined);
  t.is(await check([], {}, { host: { isRemoved: true } }), NOT_READY.removed);
  t.is(await check([["192.0.2.1"]], { "192.0.2.1": "reached" }, { host: { isRemoved: true } }), NOT_READY.removed);
});

test("one instance among many silent ones is enough, also without masters, and is tried first the next time", async (t) => {
  const silent = Array.from({ length: 200 }, (_, index) => [`192.0.2.${index}`]);
  const { check: run, probed } = scenario([...silent, ["198.51.100.1"]], { "198.51.100.1": "reached" }, { mastersRespond: false });
  t.is(await run(), undefined);
  probed.length = 0;
  t.is(await run(), undefined);
  t.deepEqual(probed, ["198.51.100.1"]);
});

test("an ingress that reaches none of several services is not ready", async (t) => {
  t.is(await check([["192.0.2.1"], ["192.0.2.2"]]), NOT_READY.unreachable);
});

test("a refusal, which a firewall also gives, is enough only for the only service", async (t) => {
  const network = { "192.0.2.1": "refused", "192.0.2.2": "refused", "192.0.2.3": "reached" };
  t.is(await check([["192.0.2.1"], ["192.0.2.2"]], network), NOT_READY.unreachable);
  t.is(await check([["192.0.2.1"], ["192.0.2.2"], ["192.0.2.3"]], network), undefined);
  t.is(await check([["192.0.2.1", "192.0.2.2"]], network, { mastersRespond: false }), undefined);
});

test("the silence of the only service counts only if the path to it is broken too", async (t) => {
  t.is(await check([["192.0.2.1"]]), undefined);
  t.is(await check([["192.0.2.1"]], {}, { mastersRespond: false }), NOT_READY.unreachable);
  t.is(await check([["192.0.2.1"]], { "192.0.2.1": "blocked" }), NOT_READY.unreachable);
  t.is(await check([["10.208.7.5"]], { "10.208.7.0": "refused" }), undefined);
  t.is(await check([["10.208.7.5"]]), NOT_READY.unreachable);
});

test("a member of the cluster network needs its tunnel if there are routes to containers", async (t) => {
  const services = [["192.0.2.1"], ["10.208.7.5"]];
  const network = { "192.0.2.1": "reached" };
  const host = { hasSubnet: true };
  t.is(await check(services, network, { host }), NOT_READY.noTunnel);
  t.is(await check(services, network, { host, ownAddresses: ["10.208.3.0"] }), undefined);
  t.is(await check([services[0]], network, { host }), undefined);
  t.is(await check(services, network), undefined);
});

test("a probe distinguishes an accepted connection from a refused one", async (t) => {
  const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  await once(server, "listening");
  const target = { host: "127.0.0.1", port: server.address().port };
  t.is(await probe(target), "reached");
  await once(server.close(), "close");
  t.is(await probe(target), "refused");
});

test("a host counts as removed from the time that its own agent is gone, until it has a new one", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "mesarch-host-facts-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const agent = (id, $case, host = "192.0.2.1") => ({ id, connected: $case === "in", record: { address: `${host}:6051`, standing: { $case } } });
  /** Restarts the watcher. Without `agents`, the masters are down. */
  async function isRemovedWith(agents) {
    const list = async () => agents ?? Promise.reject(new Error("no master"));
    const operator = {
      status: async () => ({}),
      agents: list,
      async *searchAgents() {
        yield await list();
      },
    };
    const watcher = await HostWatcher.open({ directory, operator, ownHosts: () => ["192.0.2.1"], now: () => 0 });
    await watcher.refresh();
    t.is(watcher.mastersRespond, agents !== undefined);
    return watcher.facts.isRemoved;
  }
  t.false(await isRemovedWith([agent("earlier machine", "goneAt")]));
  writeFileSync(join(directory, TABLE_FILE), "");
  t.false(await isRemovedWith([agent("earlier machine", "goneAt")]));
  t.false(await isRemovedWith([agent("own", "in")]));
  t.false(await isRemovedWith(undefined));
  t.false(await isRemovedWith([agent("own", "unreachableAt")]));
  t.true(await isRemovedWith([agent("own", "goneAt"), agent("other", "in", "192.0.2.2")]));
  t.true(await isRemovedWith(undefined));
  t.true(await isRemovedWith([]));
  t.false(await isRemovedWith([agent("own", "goneAt"), agent("new", "in")]));

  // An existing ingress that has never seen its agent, as after an upgrade.
  rmSync(join(directory, HOST_FILE));
  t.false(await isRemovedWith([agent("other", "goneAt", "192.0.2.2")]));
  t.false(await isRemovedWith([agent("earlier machine", "goneAt"), agent("own", "unreachableAt")]));
  t.true(await isRemovedWith([agent("own", "goneAt")]));
});
