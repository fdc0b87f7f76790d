/** Stable addresses and the names of a group, with real network namespaces, iptables and Unbound. */
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import type { GroupTable } from "../../../src/core/model/network/group-table.ts";
import { eventually } from "../../support/time/eventually.ts";
import { onPrivateHost, PrivateHost } from "./private-host.ts";
import type * as Host from "./stable-host.ts";

const onHost = test.serial.skipIf(PrivateHost.missing);
const [SHOP, BLOG] = ["shop._0123456789abcdef.services.mesarch", "blog._0123456789abcdef.services.mesarch"];
const [APP, DB, UNUSED] = ["198.18.0.1", "198.18.0.2", "198.19.7.7"];
const [CLIENT, ONE, TWO] = ["10.80.0.2", "10.80.0.11", "10.80.0.12"];
const PEER = [process.execPath, join(import.meta.dirname, "stable-peer.ts")];

function shop(backends: string[], draining: string[] = []): GroupTable {
  const tasks = backends.length > 0 ? [{ name: "tasks.app", addresses: backends }] : [];
  return {
    names: [{ name: "app", addresses: [APP] }, { name: "db", addresses: [DB] }, ...tasks],
    targets: [
      { address: APP, backends, draining },
      { address: DB, backends: [], draining: [] },
    ],
  };
}

async function start(t: ExecutionContext) {
  const running = onPrivateHost<typeof Host>(import.meta.resolve("./stable-host.ts"));
  t.teardown(() => running[Symbol.asyncDispose]());
  const { host } = running;
  await host.serve("10.77.0.1", 8053, { [`0.db.${SHOP}`]: "10.1.0.1", [`standby.db.${SHOP}`]: "10.1.0.2", "db.shop.services.mesarch": "10.1.0.3" });
  await host.serve("10.77.0.2", 53, { "db.corp.test": "10.2.0.1", "wiki.corp.test": "10.2.0.2", "example.app": "10.2.0.3" });
  await host.createBridge();
  await host.publish(SHOP, shop([ONE, TWO]));
  await host.startAgent();
  const peer = async (container: string, ...args: string[]) => (await host.run(container, ...PEER, ...args)).split("\n");
  const change = async (table: GroupTable) => {
    await host.publish(SHOP, table);
    await host.untilReported(SHOP);
  };
  const startServers = async () => {
    for (const [name, address] of Object.entries({ one: ONE, two: TWO })) {
      await host.startContainer(name, address, SHOP);
      await host.background(name, name, ...PEER, "server", name);
    }
  };
  const untilPrinted = (key: string, line: string) => eventually(`${line} from ${key}`, async () => (await host.outputOf(key)).at(-1) === line);
  return { host, peer, change, startServers, untilPrinted };
}

onHost("connections are divided among the backends and keep their source, also without the agent, and others are refused", async (t) => {
  const { host, peer, change, startServers } = await start(t);
  await startServers();
  await host.startContainer("client", CLIENT, SHOP);
  await host.sh("iptables -t raw -A PREROUTING -d 198.18.0.0/15");
  const shares = [`one ${CLIENT}`, `one ${CLIENT}`, `two ${CLIENT}`, `two ${CLIENT}`];
  t.deepEqual((await peer("client", "connect", "app", "app", "app", "app")).sort(), shares);
  t.deepEqual((await peer("one", "connect", APP, APP)).sort(), [`one ${ONE}`, `two ${ONE}`]);
  t.deepEqual(await peer("client", "connect", "db", UNUSED), ["ECONNREFUSED", "ECONNREFUSED"]);
  t.regex(await host.sh("iptables-save -c -t raw"), /^\[0:0\] -A PREROUTING/m);
  await host.sh(`ip address add ${UNUSED}/32 dev lo`);
  t.is(await host.sh(`${PEER.join(" ")} connectFrom ${UNUSED} ${ONE}`), `one ${UNUSED}`);

  await host.stopAgent();
  await host.publish(SHOP, shop([TWO]));
  t.deepEqual((await peer("client", "connect", "app", "app", "app", "app")).sort(), shares);
  await host.startAgent();
  await host.untilReported(SHOP);
  t.deepEqual(await peer("client", "connect", APP, APP), [`two ${CLIENT}`, `two ${CLIENT}`]);

  await host.run("client", "sh", "-c", "iptables -t nat -F; iptables -A OUTPUT -d 192.0.2.1 -j DROP");
  await change(shop([ONE]));
  t.deepEqual(await peer("client", "connect", APP), [`one ${CLIENT}`]);
  t.is(await host.run("client", "iptables", "-S", "OUTPUT"), "-P OUTPUT ACCEPT\n-A OUTPUT -j MESARCH-FILTER\n-A OUTPUT -d 192.0.2.1/32 -j DROP");
  t.deepEqual(await host.logged(), []);
});

onHost("a draining backend keeps its connections; those to a lost one are reset, and datagrams move to a live one", async (t) => {
  const { host, peer, change, startServers, untilPrinted } = await start(t);
  await startServers();
  await change(shop([ONE]));
  await host.startContainer("client", CLIENT, SHOP);
  t.is(await host.background("writer", "client", ...PEER, "hold", APP, "writing"), `one ${CLIENT}`);
  t.is(await host.background("sender", "client", ...PEER, "datagrams", APP), "one");
  await change(shop([TWO], [ONE]));
  t.deepEqual(await peer("client", "connect", APP, APP), [`two ${CLIENT}`, `two ${CLIENT}`]);
  t.is(await host.background("reader", "client", ...PEER, "hold", APP), `two ${CLIENT}`);
  t.deepEqual(await host.outputOf("writer"), [`one ${CLIENT}`]);

  await host.sh("ip link set one down");
  await change(shop([TWO]));
  await untilPrinted("writer", "ECONNRESET");
  await untilPrinted("sender", "two");
  t.deepEqual(await host.outputOf("reader"), [`two ${CLIENT}`]);

  await host.sh("ip link set two down; ip link set one up");
  await change(shop([ONE]));
  await untilPrinted("reader", "ECONNABORTED");
  await untilPrinted("sender", "one");
});

onHost("a group's names are answered locally, bare and in its domain, and other names are forwarded", async (t) => {
  const { host, peer, change } = await start(t);
  await host.startContainer("client", CLIENT, SHOP);
  const local = { app: APP, [`app.${SHOP}`]: APP, "tasks.app": `${ONE},${TWO}`, "app/AAAA": "ENODATA", [`db.${SHOP}/AAAA`]: "ENODATA" };
  const forwarded = { "example.app": "10.2.0.3", "db.shop.services.mesarch": "10.1.0.3", "1.localhost": "127.0.0.1" };
  const expected = { ...local, ...forwarded };
  t.deepEqual(await peer("client", "query", ...Object.keys(expected)), Object.values(expected));
  t.deepEqual(await peer("client", "queryOverTcp", "app"), [APP]);
  const searched = await host.run(
    "client",
    "sh",
    "-c",
    "for name in db 0.db standby.db wiki; do getent ahostsv4 $name | head -n 1 | cut -d ' ' -f 1; done",
  );
  t.deepEqual(searched.split("\n"), [DB, "10.1.0.1", "10.1.0.2", "10.2.0.2"]);

  for (const backends of [[TWO], [], [ONE], [ONE, TWO]]) {
    await change(shop(backends));
    t.deepEqual(await peer("client", "query", "tasks.app", "app"), [backends.join() || "ENOTFOUND", APP]);
  }

  await host.setFrameworkDown(true);
  await host.stopAgent();
  await host.sh(`iptables -A INPUT -p udp --dport 8053 -j DROP; kill -KILL ${await host.pid()}`);
  await host.startAgent();
  await eventually("Unbound", async () => (await peer("client", "query", "app"))[0] === APP);
  await host.stopAgent();
  t.deepEqual(await peer("client", "query", ...Object.keys(local)), Object.values(local));
});

test.serial.skipIf(PrivateHost.missing)(
  "22.10 starts do not reload Unbound, and an address does not keep the names of its previous owner",
  async (t) => {
    const { host, peer } = await start(t);
    await host.publish(BLOG, { names: [{ name: "web", addresses: [DB] }], targets: [] });
    const configuration = () => host.sh("stat -c %y /var/lib/mesarch/agent/dns/unbound/unbound.conf");
    const lookUpDb = (container: string) => host.run(container, "sh", "-c", "getent ahostsv4 db | head -n 1 | cut -d ' ' -f 1");
    await host.startContainer("first", CLIENT, SHOP);
    const before = await configuration();
    await host.startContainer("other", ONE, BLOG);
    t.deepEqual(await peer("other", "query", "web", "app"), [DB, "ENOTFOUND"]);
    await host.endContainer("first");
    await host.startContainer("second", CLIENT);
    t.is(await lookUpDb("second"), "10.2.0.1", `second, with the warnings: ${await host.logged()}`);
    t.is(await configuration(), before);

    await host.startContainer("far", "10.80.9.2", SHOP);
    t.is(await lookUpDb("far"), DB);
    await host.stopAgent();
    await host.removeNetwork("far");
    await host.startAgent();
    await host.startContainer("near", "10.80.9.2");
    t.is(await lookUpDb("near"), "10.2.0.1", `near, with the warnings: ${await host.logged()}`);

    await eventually("a poll", async () => (await host.pollCount()) === 1);
    await host.endContainer("other");
    await eventually("the end of the poll", async () => (await host.pollCount()) === 0);
    t.deepEqual(await host.followedDomains(), []);
  },
);

test.serial.skipIf(PrivateHost.missing)(
  "22.8 without the framework, a container starts with the stored table, or gets its table later",
  async (t) => {
    const { host, peer } = await start(t);
    await host.publish(BLOG, { names: [{ name: "web", addresses: [DB] }], targets: [] });
    await host.startContainer("first", ONE, SHOP);
    await host.setFrameworkDown(true);
    await host.stopAgent();
    await host.startAgent();
    const names = await Promise.all([host.startContainer("second", TWO, SHOP), host.startContainer("blog", CLIENT, BLOG)]);
    t.deepEqual(names, [shop([ONE, TWO]).names, []]);
    t.deepEqual(await peer("second", "query", "app"), [APP]);
    await host.setFrameworkDown(false);
    await host.untilReported(BLOG);
    t.deepEqual(await peer("blog", "query", "web"), [DB]);
  },
);

test.serial.skipIf(PrivateHost.missing)(
  "22.9 a revision is not reported while a container lacks it, and a start names the missing program",
  async (t) => {
    const { host, peer } = await start(t);
    await host.startContainer("client", CLIENT, SHOP);
    await host.publish(BLOG, { names: [], targets: [] });
    await host.hideIptables(true);
    await host.publish(SHOP, shop([TWO]));
    await eventually("the warning", async () => (await host.logged()).length > 0);
    await t.throwsAsync(host.startContainer("blog", ONE, BLOG), { message: /need iptables-restore/ });
    t.false(await host.isReported(SHOP));
    await host.hideIptables(false);
    await host.untilReported(SHOP);
    t.deepEqual(await peer("client", "query", "tasks.app"), [TWO]);
    t.is((await host.logged()).length, 1);
  },
);

onHost("22.11 a name of another network is denied in the group's domain, from the start and after a change", async (t) => {
  const { host, peer, change } = await start(t);
  const inGroup = (group: number): GroupTable => ({
    targets: [],
    names: [
      { name: "api", addresses: [APP, DB] },
      { name: "db", addresses: [DB] },
      { name: "www.db", addresses: [APP] },
    ],
    scopes: {
      clients: [{ service: "/shop/client", groups: [group], links: [] }],
      limits: [
        { name: "api", address: APP, groups: [0] },
        { name: "api", address: DB, groups: [1] },
        { name: "db", groups: [1] },
      ],
    },
  });
  // The framework's server has `0.db`.
  const lookUp = () => peer("client", "query", "api", "db", `db.${SHOP}`, `0.db.${SHOP}`, `www.db.${SHOP}`);
  const hidden = [APP, "ENOTFOUND", "ENOTFOUND", "ENOTFOUND", APP];
  await host.publish(SHOP, inGroup(0));
  const names = await host.startContainer("client", CLIENT, SHOP, "/shop/client");
  t.deepEqual(
    names!.map(({ name }) => name),
    ["api", "www.db"],
  );
  t.deepEqual(await lookUp(), hidden);
  await change(inGroup(1));
  t.deepEqual(await lookUp(), [DB, DB, DB, "10.1.0.1", APP]);
  await change(inGroup(0));
  t.deepEqual(await lookUp(), hidden);
});
