/** Jobs and commands on an isolated network, on one secured host. test/e2e/network/isolation.test.ts covers services on several hosts. */
import ava from "ava";
import { AppCluster } from "../../support/clusters/app-cluster/cluster.ts";
import { fileLayer } from "../../support/clusters/app-cluster/layers.ts";

const { missing } = AppCluster;
const test = ava.serial.skipIf(missing);
const TIMEOUT_MS = 600_000;

const FILES = {
  "/www/index.html": "hello",
  "/bin/reach": `#!/bin/sh
reached=
for name in "$@"; do timeout 10 wget -q -O /dev/null http://$name:8000/ 2> /dev/null && reached="$reached $name"; done
echo "reached:$reached"`,
};

const SHOP = `
name: shop
services:
  web: { image: "server:1", networks: [front] }
  db: { image: "server:1", networks: [back] }
  mail: { image: "server:1" }
  app:
    image: server:1
    networks: [front, back]
    depends_on: [db]
    x-mesarch: { releaseStep: { cmd: "wget -O - http://db:8000/" } }
networks: { front: {}, back: { internal: true } }`;

let cluster, host;

const asAlice = (command) => host.sh(`MESARCH_IDENTITY=/root/alice.pem MESARCH_TIMEOUT=3m mesarch ${command} 2>&1`);
const reachedBy = async (command, names = "web db mail app") => /reached:(.*)/.exec(await asAlice(`${command} -- reach ${names}`))[1].trim();

ava.before(async (t) => {
  if (missing) return;
  t.timeout(TIMEOUT_MS);
  cluster = await AppCluster.start({ without: ["ingress"] });
  [host] = cluster.hosts;
  await host.sh("mesarch network enable --isolate");
  await cluster.pushImage("server:1", [fileLayer(FILES)], { Cmd: ["httpd", "-f", "-p", "8000", "-h", "/www"], StopSignal: "SIGKILL" });
  await host.sh("mesarch token create framework alice | MESARCH_IDENTITY=/root/alice.pem mesarch login");
  host.write("/root/shop.yaml", SHOP);
  await asAlice("service apply shop.yaml");
});

ava.afterEach.always(async (t) => {
  if (!t.passed && cluster !== undefined) t.log(await cluster.logs());
});

ava.after.always(() => cluster?.[Symbol.asyncDispose]());

test("a service's command has the groups and the outbound connections of that service", async (t) => {
  t.timeout(TIMEOUT_MS);
  t.is(await reachedBy("service run shop/db"), "db app");
  t.is(await reachedBy("service run shop/app"), "web db app");
  const connect = (service) => asAlice(`service run ${service} -- sh -c 'nc -w 3 outside.example 80 < /dev/null; echo status $?'`);
  t.regex(await connect("shop/app"), /status 0/);
  t.regex(await connect("shop/db"), /status 1/);
  t.regex(await asAlice("service status shop/db"), /^network groups: shop_back \(no outbound connections\)$/m);
});

test("mesarch run joins a whole project, or some of its groups", async (t) => {
  t.timeout(TIMEOUT_MS);
  const run = "run --image server:1 --service-group shop";
  t.is(await reachedBy(run), "web db mail app");
  t.is(await reachedBy(`${run} --network-group shop_back --network-group /shop`), "db mail app");
  t.is(await reachedBy("run --image server:1 --network cluster", "mail.shop.services.mesarch"), "");
});

test("a job reaches a service in a network of its project", async (t) => {
  t.timeout(TIMEOUT_MS);
  await asAlice("cron add dump --image server:1 --network cluster --service-group shop -- reach db");
  await asAlice("cron run dump --wait");
  t.regex(await asAlice("cron logs dump"), /reached: db/);
});

test("apply names the entry that a service of another project lacks", async (t) => {
  t.timeout(TIMEOUT_MS);
  host.write("/root/reports.yaml", 'name: reports\nservices: { job: { image: "server:1", environment: { DB: db.shop.services.mesarch } } }');
  t.regex(await asAlice("service apply reports.yaml --dry-run"), /Add \{"group":"\/reports"\} to allowFrom of \/shop\/db/);
});
